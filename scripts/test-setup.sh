#!/bin/sh
# `npm run test:setup`: installs the programs that `npm run test:all` needs. Debian packages go on
# the system, which needs root; everything else goes into the clone. Fails if an installation fails,
# but not if the machine lacks micromamba or Go (see test/support/needs.ts).
set -u
cd "$(dirname -- "$0")/.." || exit 1
PATH=$PATH:/usr/local/go/bin

with_python() {
  sh scripts/moto.sh && sh scripts/search-clients.sh
}

with_npm() {
  sh scripts/install.sh --tools && sh scripts/embeddings.sh
}

with_go() {
  # Trades the memory of the compiler for CPU time.
  export GOGC=400
  sh scripts/etcd.sh || return 1
  # Status 3 means that there is no Go.
  sh scripts/faults.sh --build || [ $? = 3 ]
}

with_conda() {
  sh scripts/conda.sh redis-server=8.8.0 valkey-server=9.1.0 kubernetes-helm=4.2.0 vault=2.0.1 \
    minio-server=2025.01.20.14.49.07 || ! command -v micromamba >/dev/null 2>&1
}

fail() {
  echo "strongroom: the setup is incomplete. Fix the error above, and run it again; it keeps" \
    "what it has already installed" >&2
  exit 1
}

echo "strongroom: this installs missing Debian packages on the system, as root or with sudo" >&2
sh scripts/apt.sh git procps redis-server redis-tools curl softhsm2 opensc openssl \
  haproxy iproute2 python3 python3-venv python3-cryptography python3-zstandard python3-redis \
  php-cli php-predis libredis-perl chromium-headless-shell nginx-light tinyproxy-bin strace || fail
sh scripts/promtool.sh || fail

jobs=
for installer in with_python with_npm with_go with_conda; do
  $installer &
  jobs="$jobs $!"
done
status=0
for job in $jobs; do wait "$job" || status=1; done
[ $status = 0 ] || fail
# The summary of `npm run test:rest` includes this in the total CPU time.
[ ! -d .test-results ] || times >.test-results/setup.times
echo "strongroom: the setup is complete. Next, run 'npm run test:all'" >&2
