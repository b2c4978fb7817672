#!/bin/sh
# `npm run simulate -- [--seed N] [--count N] [--trace]`: see
# docs/development/random-testing.md#simulation, or --help.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/build.sh"
# Each start of a node allocates large buffers. A larger heap needs fewer collections.
exec sh "$here/run.sh" --max-semi-space-size=32 --initial-old-space-size=1024 \
  --external-memory-accounted-in-global-limit --single-threaded-gc \
  "$here/../test/simulation/main.ts" "$@"
