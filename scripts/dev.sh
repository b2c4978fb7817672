#!/bin/sh
# Like run.sh, but first installs the development tools, so that it also works in a fresh clone.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
exec sh "$here/run.sh" "$@"
