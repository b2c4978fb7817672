#!/bin/sh
# `npm run cluster -- --data-dir DIR --port P [--nodes 3] [--groups 1] [--etcds 1]`: installs and
# builds what is missing, then runs etcd and a cluster of nodes on this machine, for development and
# tests.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh"
sh "$here/build.sh"
sh "$here/etcd.sh"
exec sh "$here/run.sh" "$here/cluster/main.ts" "$@"
