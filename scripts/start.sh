#!/bin/sh
# `npm start`: installs and builds what is missing, then runs the node, and starts it again after a
# crash. After a SIGTERM the exit status is the node's own.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh"
exec sh "$here/supervise.sh" sh "$here/strongroom.sh" serve --default-key-file "$@"
