#!/bin/sh
# guard.sh DIRECTORY SIGNAL COMMAND…: runs the demo's server until standard input is closed, then
# stops it with the signal and deletes the directory. The pipe closes however the demo ends, so even
# kill -9 leaves nothing behind.
directory=$1
signal=$2
shift 2
umask 077
trap '' HUP INT TERM PIPE
"$@" </dev/null >"$directory/server.log" 2>&1 &
server=$!
read -r _
# A process that has only just started still ignores SIGTERM.
while kill -s "$signal" "$server" 2>/dev/null; do sleep 0.1; done
wait "$server" 2>/dev/null
rm -rf "$directory"
