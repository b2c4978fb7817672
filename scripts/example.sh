#!/bin/sh
# `npm run example -- NAME`: runs examples/NAME.mjs. It first installs the clients that they use.
set -eu
here=$(dirname -- "$0")
file="$here/../examples/${1:-}.mjs"
if [ ! -f "$file" ]; then
  names=$(cd "$here/../examples" && echo *.mjs | sed 's/\.mjs//g')
  echo "strongroom: run 'npm run example -- NAME' with one of these names: $names" >&2
  exit 2
fi
[ "$1" != semantic ] || sh "$here/embeddings.sh"
shift
sh "$here/install.sh" --tools
exec sh "$here/run.sh" "$file" "$@"
