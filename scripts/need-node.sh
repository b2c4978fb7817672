#!/bin/sh
# Fails with a message unless the `node` in PATH can run the sources.
set -eu
# npm puts this folder first in PATH, where a `node` would hide the user's own.
rm -f "$(dirname -- "$0")/../node_modules/.bin/node"
version=$(node --version 2>/dev/null) || version=missing
case $version in v2[6-9].* | v[3-9][0-9].*) exit 0 ;; esac
echo "Strongroom needs Node.js 26 or newer, but yours is $version. Nothing was opened or changed." \
  "Install a newer version from https://nodejs.org" >&2
exit 1
