#!/bin/sh
# `supervise.sh PROGRAM [ARGUMENT…]` runs a node, and starts it again after a crash or a kill. A
# node relies on that to get rid of a request that it cannot finish
# (docs/operations/troubleshooting.md). Any other exit status becomes that of this script. SIGTERM
# and SIGINT stop the node, and SIGHUP is passed on.

# systemd and the runtime of a container do this themselves, and expect the node as their child.
if [ $$ -eq 1 ] || [ -n "${NOTIFY_SOCKET:-}" ]; then exec "$@"; fi

# Every user can read a command line, which may hold a password, and a shell cannot change its own.
# The script therefore starts again with the words in its environment, which is private.
if [ $# -gt 0 ]; then
  export SUPERVISED_WORDS=0
  for word; do
    SUPERVISED_WORDS=$((SUPERVISED_WORDS + 1))
    export "SUPERVISED_WORD_$SUPERVISED_WORDS=$word"
  done
  exec /bin/sh "$0"
fi
while [ $# -lt "${SUPERVISED_WORDS:?name a program}" ]; do
  eval "set -- \"\$@\" \"\$SUPERVISED_WORD_$(($# + 1))\""
  unset "SUPERVISED_WORD_$#"
done
unset SUPERVISED_WORDS

# Where util-linux is installed, a SIGKILL to this script ends the node, too.
setpriv=$(command -v setpriv || command -pv setpriv)
if "$setpriv" --pdeathsig KILL /bin/sh -c : 2>/dev/null; then
  set -- "$setpriv" --pdeathsig KILL "$@"
fi

# A daemon may have no standard input.
{ true 9<&0; } 2>/dev/null || exec </dev/null

child= stopping= signalled= crashes=0
pass_on() {
  signalled=1
  [ -z "$child" ] || kill -s "$1" "$child" 2>/dev/null
}
trap 'stopping=1; pass_on TERM' TERM INT
trap 'pass_on HUP' HUP

# Sets `status`. A signal interrupts `wait`, which reports 127 if the child has already ended.
wait_for_child() {
  signalled=1
  while [ -n "$signalled" ]; do
    signalled=
    wait "$child" 2>/dev/null
    result=$?
    [ $result -eq 127 ] && [ -n "$status" ] || status=$result
  done
  child=
}

while [ -z "$stopping" ]; do
  began=$(command -p date +%s) status=
  # A command in the background would read from /dev/null.
  { "$@" <&9 9<&- & } 9<&0
  child=$!
  [ -z "$stopping" ] || pass_on TERM
  wait_for_child
  # 70 is a crash. Above 128, a signal has ended the node; SIGINT and SIGTERM are meant to.
  case $status in 130 | 143) exit "$status" ;; esac
  [ -z "$stopping" ] && { [ "$status" -eq 70 ] || [ "$status" -gt 128 ]; } || exit "$status"
  [ $(($(command -p date +%s) - began)) -lt 60 ] || crashes=0
  crashes=$((crashes + 1))
  # One request may need two restarts. A node that keeps crashing waits longer.
  pause=$((crashes <= 4 ? 0 : crashes <= 8 ? 1 : 5))
  # If nobody reads the log any more, SIGPIPE ends only the subshell.
  (echo "strongroom: the node ended with status $status; starting it again in $pause s") >&2
  command -p sleep "$pause"
done
