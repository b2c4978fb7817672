#!/bin/sh
# `npm run test:upgrade -- --help`: upgrades databases from a real, older release under load. Needs
# Linux, OpenSSL 3, and the repository's history.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/build.sh"
sh "$here/etcd.sh"
exec sh "$here/run.sh" "$here/../test/upgrade/rolling/main.ts" "$@"
