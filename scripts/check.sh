#!/bin/sh
# `npm run check`: formatting, lint, types, and the repository's own rules (layers, tidiness,
# errors).
set -eu
here=$(dirname -- "$0")
[ -t 1 ] || export NO_COLOR=1
sh "$here/install.sh" --tools
sh "$here/run.sh" --tool biome check --error-on-warnings .
sh "$here/run.sh" --tool tsc --noEmit
sh "$here/run.sh" --tool tsc -p console
sh "$here/run.sh" --tool vitest run --project house "$@"
