#!/bin/sh
# `npm run strongroom -- COMMAND …`: runs the command line. Only the command writes to standard
# output. Installs nothing, because a node may be running. Only a node builds what is missing.
set -eu
here=$(dirname -- "$0")
. "$here/node.sh"
need_packages
case "${1:-} ${2:-}" in "serve "* | "cluster join") sh "$here/build.sh" ;; esac
exec sh "$here/run.sh" "$(sh "$here/program.sh")" "$@"
