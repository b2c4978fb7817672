#!/bin/sh
# `npm run fuzz -- [--minutes 1] [--seed N] [--sanitize]`: see
# docs/development/random-testing.md#fuzzing, or --help.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/build.sh"
exec sh "$here/run.sh" "$here/../test/fuzz/main.ts" "$@"
