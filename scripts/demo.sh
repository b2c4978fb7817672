#!/bin/sh
# `npm run demo -- [--port P] [--no-open]`: installs and builds what is missing, then runs a
# temporary node with sample data and opens its console.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh"
sh "$here/build.sh"
exec sh "$here/run.sh" "$here/demo/main.ts" "$@"
