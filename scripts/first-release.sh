#!/bin/sh
# Prints the path of the program of 1.0.0-rc.1. The first call builds it in `.first-release` from
# the repository's history, unless FIRST_RELEASE_DIR names a checkout that is already built.
set -eu
commit=1d95826be38dd7b32751d68295c74e104b1e5432
[ -z "${FIRST_RELEASE_DIR:-}" ] || exec sh "$FIRST_RELEASE_DIR/scripts/program.sh"
cd "$(dirname -- "$0")/.."
mkdir -p .first-release
# Several walks may need the program at once.
exec 9>.first-release/lock
flock 9
if [ ! -f .first-release/built ]; then
  git cat-file -e "$commit" 2>/dev/null || {
    echo "strongroom: this clone lacks the commit of 1.0.0-rc.1. Run 'git fetch --unshallow'," \
      "or set FIRST_RELEASE_DIR to a built checkout of that version" >&2
    exit 1
  }
  echo "strongroom: building 1.0.0-rc.1 in .first-release" >&2
  git archive "$commit" | tar -x -C .first-release
  sh .first-release/scripts/install.sh >&2
  sh .first-release/scripts/build.sh >&2
  touch .first-release/built
fi
exec sh .first-release/scripts/program.sh
