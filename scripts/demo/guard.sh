#!/bin/sh
# node.sh DIRECTORY COMMAND…: runs the demo's node until standard input is closed, then deletes the
# directory. The pipe closes however the demo ends, so even kill -9 leaves nothing behind.
directory=$1
shift
trap '' HUP INT TERM PIPE
"$@" </dev/null >"$directory/node.log" 2>&1 &
node=$!
read -r _
kill -9 "$node" 2>/dev/null
wait "$node" 2>/dev/null
rm -rf "$directory"
