#!/bin/sh
# `npm run demo -- [--cluster] [--port P] [--no-open]`: installs and builds what is missing, then
# runs a temporary node or cluster with sample data, and opens its console.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh"
sh "$here/build.sh"
case " $* " in *" --cluster "*) sh "$here/etcd.sh" ;; esac
exec sh "$here/run.sh" "$here/demo/main.ts" "$@"
