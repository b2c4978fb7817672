#!/bin/sh
# `test.sh quick|all|rest [ARGUMENT…]` runs the checks and one tier of the tests, even if a step
# fails. `rest` runs only what the preceding quick run has omitted. It installs only npm packages,
# inside the clone. Further arguments, such as a file or --shard=1/4, go to vitest. The reports stay
# in .test-results, and the last line is `N passed, N failed, N skipped`.
set -u
cd "$(dirname -- "$0")/.." || exit 1
tier=$1
shift
results=$PWD/.test-results

# The addon counts as a source, because the setup may have installed the first C compiler.
is_quick_run_current() {
  [ -f "$results/quick.json" ] && sh scripts/build.sh &&
    [ -z "$(find ./* -name node_modules -prune -o -type f -newer "$results/began" -print)" ]
}

step() {
  name=$1
  shift
  echo "== $name"
  {
    "$@"
    echo $? >"$results/$name.status"
  } 2>&1 | tee "$results/$name.log"
}

sh scripts/install.sh --tools || exit 1
if [ "$tier" = rest ] && ! is_quick_run_current; then
  echo "strongroom: 'npm test' has not run on these files, so its tests are included" >&2
  tier=all
fi

scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
trap 'exit 130' INT TERM
if [ "$tier" = quick ]; then
  # The tools and the tests must leave nothing in the user's home or temporary directory.
  export TMPDIR="$scratch" XDG_CACHE_HOME="$scratch" XDG_DATA_HOME="$scratch"
fi
export NODE_COMPILE_CACHE="$PWD/node_modules/.cache/node"

if [ "$tier" != rest ]; then
  rm -rf "$results"
  mkdir "$results" || exit 1
  sh scripts/build.sh &
  step format-and-lint sh scripts/run.sh --tool biome check --error-on-warnings .
  # Each thread of the compiler would repeat much of the work of the others.
  tsc="env GOGC=400 sh scripts/run.sh --tool tsc --singleThreaded"
  step types $tsc --noEmit
  step console-types $tsc -p console
  wait
  touch "$results/began"
fi
scope=$tier
[ $# = 0 ] || scope=part
rm -f "$results/$scope".*
export TEST_COSTS_FILE="$results/$scope.costs"
step "$scope" sh scripts/run.sh --tool vitest run --mode "$tier" \
  --reporter=default --reporter=json --outputFile.json="$results/$scope.json" "$@"
times >"$results/$scope.times"
sh scripts/run.sh scripts/tally.ts "$results" "$scope"
