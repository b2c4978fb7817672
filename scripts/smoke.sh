#!/bin/sh
# A short check for systems on which the full tests do not run, such as macOS: a node stores a
# secret, keeps it through a kill, and writes it to no file. It uses only temporary files.
set -eu
cd "$(dirname -- "$0")/.."
sh scripts/install.sh
port=${1:-6399}
folder=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill -9 "$node"; rm -rf "$folder"' EXIT

strongroom() {
  command=$1
  shift
  exec sh scripts/strongroom.sh "$command" \
    --data-dir "$folder/data" --state-dir "$folder/state" "$@"
}

start() {
  strongroom serve --port "$port" --admin-port 0 --kek "file:$folder/kek" >"$folder/log" 2>&1 &
  node=$!
  until grep -qs "is ready" "$folder/log"; do
    kill -0 "$node" || { cat "$folder/log" && node= && exit 1; }
    sleep 1
  done
}

# Sends one inline command, and prints the reply.
send() {
  sh scripts/run.sh --eval '
    const socket = require("node:net").connect(process.argv[1], "127.0.0.1");
    socket.write(`${process.argv[2]}\r\nQUIT\r\n`);
    socket.pipe(process.stdout);' "$port" "$1"
}

sh scripts/strongroom.sh keygen --out "$folder/kek"
start
send "SET customer:ada 4111-1111" | grep -c OK | grep -q 2
kill -9 "$node"
wait "$node" || true
rm "$folder/log"
start
send "GET customer:ada" | grep -q 4111-1111
(strongroom verify --scan customer:ada 4111-1111)
echo "The smoke test has passed."
