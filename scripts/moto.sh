#!/bin/sh
# Installs moto, an AWS KMS emulator for tests, and Python's clients of SQS into `.moto`, with the
# versions of test/support/moto.txt. Quick and silent if they are installed. Returns an error if it
# cannot install them; the caller decides whether that matters.
set -eu
cd "$(dirname -- "$0")/.."
pins=test/support/moto.txt
cmp -s "$pins" .moto/installed && exit 0
echo "strongroom: installing moto, the AWS CLI and Celery" >&2
rm -rf .moto
python3 -m venv .moto
.moto/bin/pip install --quiet --no-compile --disable-pip-version-check -r "$pins" >&2
cp "$pins" .moto/installed
