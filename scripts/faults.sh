#!/bin/sh
# `npm run test:faults`: faults on simulated machines. docs/development/testing.md has the options.
# Kernel namespaces keep them apart from the real machine: nothing remains when it ends.
# Exit status 3: the system does not permit namespaces, or a program is missing.
# With --build, it only builds the Go program of the test.
set -eu
here=$(dirname -- "$0")

PATH=$PATH:/usr/local/go/bin
command -v go >/dev/null 2>&1 || {
  echo "strongroom: the test of faults needs Go 1.27 or later" >&2
  exit 3
}
(cd "$here/../test/faults/program" && CGO_ENABLED=0 go build -trimpath -buildvcs=false \
  -ldflags=-w -gcflags=all=-dwarf=false -o ../../../.faults/faults .)
[ "${1:-}" != --build ] || exit 0
sh "$here/install.sh" --tools
sh "$here/build.sh"
sh "$here/etcd.sh"

apart="unshare --mount --net --pid --fork --kill-child --mount-proc"
[ "$(id -u)" = 0 ] || apart="$apart --map-root-user"
$apart ip link >/dev/null 2>&1 && [ -w /dev/net/tun ] || {
  echo "strongroom: the test of faults needs network namespaces, /dev/net/tun and the program ip" \
    "(iproute2). This system does not permit them all: run the test as root or on another one" >&2
  exit 3
}
exec $apart sh "$here/run.sh" "$here/../test/faults/main.ts" "$@"
