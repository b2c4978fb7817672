#!/bin/sh
# `npm run test:lifecycle -- --help`: takes real clusters through random sequences of the procedures
# in the operations guides. Needs Linux and OpenSSL 3.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/build.sh"
sh "$here/etcd.sh"
exec sh "$here/run.sh" "$here/../test/lifecycle/main.ts" "$@"
