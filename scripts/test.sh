#!/bin/sh
# `test.sh quick|all [ARGUMENT…]` runs the checks and one tier of the tests, even if a step fails.
# It installs only npm packages, inside the clone. Further arguments, such as a file or
# --shard=1/4, go to vitest. The last line is `N passed, N failed, N skipped`.
set -u
cd "$(dirname -- "$0")/.." || exit 1
tier=$1
shift

sh scripts/install.sh --tools || exit 1
sh scripts/build.sh &

results=$(mktemp -d) || exit 1
trap 'rm -rf "$results"' EXIT
trap 'exit 130' INT TERM
if [ "$tier" = quick ]; then
  # The tools and the tests must leave nothing in the user's home or temporary directory.
  export TMPDIR="$results" XDG_CACHE_HOME="$results" XDG_DATA_HOME="$results"
fi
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
step format-and-lint sh scripts/run.sh --tool biome check --error-on-warnings .
step types sh scripts/run.sh --tool tsc --noEmit
step console-types sh scripts/run.sh --tool tsc -p console
wait
step tests sh scripts/run.sh --tool vitest run --mode "$tier" \
  --reporter=default --reporter=json --outputFile.json="$results/tests.json" "$@"
[ $# = 0 ] || tier=part
sh scripts/run.sh scripts/tally.ts "$results" "$tier"
