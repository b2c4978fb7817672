#!/bin/sh
# Usage: old-release.sh first|second|third|fourth
# Prints the path of an old release's program (1.0.0-rc.1 to rc.4). The first call builds it from
# the repository's history, unless its variable below names a built checkout.
set -eu
case $1 in
first)
  version=1.0.0-rc.1 variable=FIRST_RELEASE_DIR
  commit=1d95826be38dd7b32751d68295c74e104b1e5432 ;;
second)
  version=1.0.0-rc.2 variable=SECOND_RELEASE_DIR
  commit=e3025bc6fb7cdc392865885865e041c87ec72468 ;;
third)
  version=1.0.0-rc.3 variable=THIRD_RELEASE_DIR
  commit=27186aac80721ca558cfe0406d4a126f80c5552a ;;
fourth)
  version=1.0.0-rc.4 variable=FOURTH_RELEASE_DIR
  commit=977f3d252b433583e64e66840f27438a53d3a093 ;;
esac
built=$(printenv "$variable" || true)
[ -z "$built" ] || exec sh "$built/scripts/program.sh"
cd "$(dirname -- "$0")/.."
folder=.$1-release
mkdir -p "$folder"
# Several walks may need the program at once.
exec 9>"$folder/lock"
flock 9
if [ ! -f "$folder/built" ]; then
  git cat-file -e "$commit" 2>/dev/null || {
    echo "strongroom: this clone lacks the commit of $version. Run 'git fetch --unshallow'," \
      "or set $variable to a built checkout of that version" >&2
    exit 1
  }
  echo "strongroom: building $version in $folder" >&2
  git archive "$commit" | tar -x -C "$folder"
  sh "$folder/scripts/install.sh" >&2
  sh "$folder/scripts/build.sh" >&2
  touch "$folder/built"
fi
# `cluster init` looks for etcd in the checkout of its program.
[ -e "$folder/.etcd" ] || ln -sfn ../.etcd "$folder/.etcd"
exec sh "$folder/scripts/program.sh"
