#!/bin/sh
# `npm run cluster`: installs and builds what is missing, then runs etcd and a cluster of nodes on
# this machine, for development and tests. `-- --help` lists the options.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh"
case " $* " in
  *" --help "* | *" -h "*) ;;
  *)
    sh "$here/build.sh"
    sh "$here/etcd.sh"
    ;;
esac
exec sh "$here/run.sh" "$here/cluster/main.ts" "$@"
