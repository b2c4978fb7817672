#!/bin/sh
# Installs Transformers.js for examples/semantic.mjs into `examples/node_modules`. It is several
# hundred MB large, so it is not a dependency of the project. Quick and silent if it is installed.
set -eu
cd "$(dirname -- "$0")/../examples"
package=@huggingface/transformers@4.4.0
[ "$(cat node_modules/.installed 2>/dev/null)" = $package ] && exit 0
echo "strongroom: installing $package" >&2
# The only install script downloads libraries for CUDA.
npm install --silent --no-audit --no-fund --ignore-scripts --no-save --no-package-lock \
  --prefix . $package >&2
echo $package >node_modules/.installed
