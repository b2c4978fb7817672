#!/bin/sh
# `npm run mutate -- [--again] [--budget-ms N] [FILE…]`: see
# docs/development/testing.md#mutation-testing. Only this script installs Stryker.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
folder="$here/../.stryker"
package=@stryker-mutator/instrumenter@10.1.1
if [ "$(cat "$folder/installed" 2>/dev/null)" != $package ]; then
  echo "strongroom: installing Stryker" >&2
  npm install --loglevel=error --no-audit --no-fund --ignore-scripts --prefix "$folder" $package >&2
  echo $package >"$folder/installed"
fi
cd "$here/.."
exec nice sh scripts/run.sh test/mutation/main.ts "$@"
