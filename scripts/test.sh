#!/bin/sh
# `npm test`: installs everything and runs all checks and tests. Runs all steps even if one fails.
# The last line is `N passed, N failed, N skipped`; the exit status is 0 only if nothing failed.
# A test is skipped if a program that it needs cannot be installed (test/support/needs.ts).
set -u
here=$(dirname -- "$0")
cd "$here/.." || exit 1

# The installations run side by side. Only one of them uses apt at a time.
sh scripts/install.sh --tools &
dependencies=$!
sh scripts/apt.sh redis-server redis-tools curl softhsm2 opensc openssl iproute2 \
  python3 python3-venv python3-cryptography python3-zstandard
[ -z "${STRONGROOM_TEST_LONG:-}" ] ||
  sh scripts/apt.sh php-cli php-predis libredis-perl python3-redis
sh scripts/promtool.sh
sh scripts/conda.sh redis-server=8.8.0 valkey-server=9.1.0
# Only the process tests need these. They are built while the other steps run.
nice sh scripts/apt.sh chromium ${STRONGROOM_TEST_LONG:+nginx-light tinyproxy-bin} &
nice sh scripts/moto.sh &
[ -z "${STRONGROOM_TEST_LONG:-}" ] || nice sh scripts/search-clients.sh &
[ -z "${STRONGROOM_TEST_LONG:-}" ] || nice sh scripts/embeddings.sh &
nice sh scripts/conda.sh minio-server=2025.01.20.14.49.07 \
  ${STRONGROOM_TEST_LONG:+kubernetes-helm=4.2.0 vault=2.0.1} &
nice sh -c 'sh scripts/etcd.sh
  [ -z "${STRONGROOM_TEST_LONG:-}" ] || sh scripts/faults.sh --build' &
wait "$dependencies" || exit 1
sh scripts/build.sh

results=$(mktemp -d) || exit 1
trap 'rm -rf "$results"' EXIT
export NODE_COMPILE_CACHE="$PWD/node_modules/.cache/node"
step() {
  name=$1
  shift
  echo "== $name"
  {
    "$@"
    echo $? >"$results/$name.status"
  } 2>&1 | tee "$results/$name.log"
}
tests() {
  step "$@" --reporter=default --reporter=json --outputFile.json="$results/$1.json"
}
step format-and-lint sh scripts/run.sh --tool biome check --error-on-warnings .
step types sh scripts/run.sh --tool tsc --noEmit
step console-types sh scripts/run.sh --tool tsc -p console
tests unit sh scripts/run.sh --tool vitest run --project house --project unit
wait
tests process sh scripts/run.sh --tool vitest run --project process
sh scripts/run.sh scripts/tally.ts "$results"
