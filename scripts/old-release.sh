#!/bin/sh
# Usage: old-release.sh rc.N
# Prints the path of an old release's program. The first call builds it from the repository's
# history into `.old-releases/rc.N`. Without the history, put a checkout of that release there.
set -eu
case $1 in
rc.1) commit=1d95826be38dd7b32751d68295c74e104b1e5432 ;;
rc.2) commit=e3025bc6fb7cdc392865885865e041c87ec72468 ;;
rc.3) commit=27186aac80721ca558cfe0406d4a126f80c5552a ;;
rc.4) commit=977f3d252b433583e64e66840f27438a53d3a093 ;;
rc.5) commit=cf2fa52f54c90864a95366af5396e763131d0f1a ;;
*) echo "strongroom: $1 is not a release" >&2 && exit 2 ;;
esac
cd "$(dirname -- "$0")/.."
folder=.old-releases/$1
mkdir -p "$folder"
# Several walks may need the program at once.
exec 9>"$folder/lock"
flock 9
if [ ! -f "$folder/built" ]; then
  echo "strongroom: building 1.0.0-$1 in $folder" >&2
  if git cat-file -e "$commit" 2>/dev/null; then
    git archive "$commit" | tar -x -C "$folder"
  elif [ ! -f "$folder/package.json" ]; then
    echo "strongroom: this clone lacks the commit of 1.0.0-$1. Run 'git fetch --unshallow'," \
      "or put a checkout of that version into $folder" >&2
    exit 1
  fi
  sh "$folder/scripts/install.sh" >&2
  sh "$folder/scripts/build.sh" >&2
  # `cluster init`, which rc.1 lacks, accepts only the etcd version of its own release.
  [ "$1" = rc.1 ] || sh "$folder/scripts/etcd.sh" >&2
  touch "$folder/built"
fi
exec sh "$folder/scripts/program.sh"
