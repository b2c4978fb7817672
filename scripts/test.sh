#!/bin/sh
# `test.sh quick|all|rest [ARGUMENT…]` runs one tier of the tests. `rest` runs only what the
# preceding quick run has omitted. It installs only npm packages, inside the clone. Further
# arguments, such as a file or --shard=1/4, go to vitest. The reports stay in .test-results, and the
# last line is `N passed, N failed, N skipped`. Formatting, lint and types belong to check.sh.
set -u
cd "$(dirname -- "$0")/.." || exit 1
tier=$1
shift
results=$PWD/.test-results

# The addon counts as a source, because a compiler may have been installed in the meantime.
is_quick_run_current() {
  [ -f "$results/quick.json" ] && sh scripts/build.sh &&
    [ -z "$(find ./* -name node_modules -prune -o -type f -newer "$results/began" -print)" ]
}

# `run_step NAME [ARGUMENT…]` runs vitest, and leaves the files of test/support/results.ts.
run_step() {
  step=$results/$1
  shift
  {
    TEST_COSTS_FILE=$step.costs nice -n "${niceness:-0}" vitest run --mode "$tier" \
      --reporter=./test/support/progress.ts --reporter=json --outputFile.json="$step.json" "$@"
    echo $? >"$step.status"
  } 2>&1 | tee "$step.log"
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
  sh scripts/build.sh
  touch "$results/began"
fi
scope=$tier
[ $# = 0 ] || scope=part
rm -f "$results/$scope"*
[ -t 1 ] || export NO_COLOR=1
if [ "$scope" = quick ] || [ "$scope" = part ] || [ -n "${STRONGROOM_TEST_LONG:-}" ]; then
  run_step "$scope" "$@"
else
  # The unit tests use the CPU time in which the process tests wait. Their worker is replaced now
  # and then, because the heap that earlier files leave behind slows down later ones.
  for shard in 1 2 3 4 5 6; do
    niceness=3
    VITEST_MAX_WORKERS=1 run_step "$scope-unit-$shard" --project unit --shard=$shard/6
  done &
  # A third file would only make each one last longer, and even idle nodes use CPU time.
  VITEST_MAX_WORKERS=2 run_step "$scope" --project '!unit'
  wait
fi
times >"$results/$scope.times"
sh scripts/run.sh scripts/tally.ts "$results" "$scope"
