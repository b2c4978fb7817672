#!/bin/sh
# `npm run test:jobs -- --help`: runs RQ and Celery behind HAProxy. Installs them into
# `.job-clients`, with the versions of test/support/job-clients.txt. Needs Linux and OpenSSL 3.
set -eu
here=$(dirname -- "$0")
sh "$here/install.sh" --tools
sh "$here/build.sh"
sh "$here/etcd.sh"
sh "$here/apt.sh" haproxy python3-venv
case " $* " in *" --valkey "*) sh "$here/conda.sh" valkey-server=9.1.0 ;; esac
pins=$here/../test/support/job-clients.txt
folder=$here/../.job-clients
if ! cmp -s "$pins" "$folder/installed"; then
  echo "strongroom: installing RQ and Celery" >&2
  rm -rf "$folder"
  python3 -m venv "$folder"
  "$folder/bin/pip" install --quiet --disable-pip-version-check -r "$pins" >&2
  cp "$pins" "$folder/installed"
fi
exec sh "$here/run.sh" "$here/../test/balancer/main.ts" "$@"
