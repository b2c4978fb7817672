#!/bin/sh
# `npm run check`: formatting, lint, types, and the repository's own rules (layers, tidiness,
# errors).
set -eu
[ -t 1 ] || export NO_COLOR=1
sh "$(dirname -- "$0")/install.sh" --tools
biome check --error-on-warnings .
tsc --noEmit
tsc -p console
vitest run --project house "$@"
