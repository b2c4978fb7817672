#!/bin/sh
# `npm start`: installs and builds what is missing, then runs the node. `exec` replaces the shell,
# so that after a SIGTERM the exit status is the node's own.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh"
exec sh "$here/strongroom.sh" serve --default-key-file "$@"
