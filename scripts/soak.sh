#!/bin/sh
# `npm run test:soak -- [--minutes 60] [--only node|cluster|own-etcd] [--out DIR]`: runs real
# programs against a database for a long time, and checks that nothing keeps growing. Needs Linux.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/build.sh"
sh "$here/etcd.sh"
exec sh "$here/run.sh" "$here/../test/soak/main.ts" "$@"
