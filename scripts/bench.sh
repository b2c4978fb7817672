#!/bin/sh
# `npm run bench`: measures Strongroom and Valkey in the same run.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/apt.sh" redis-tools libssl-dev
sh "$here/conda.sh" valkey-server=9.1.0 redis-server=8.8.0 ||
  echo "strongroom: the comparisons with Valkey and Redis 8.8 cannot run" >&2
sh "$here/build.sh"
sh "$here/etcd.sh" || echo "strongroom: the benchmarks of clusters cannot run" >&2
exec sh "$here/run.sh" "$here/../bench/main.ts" "$@"
