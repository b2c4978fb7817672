#!/bin/sh
# Runs a source file, or with --tool a development tool, on the right Node (see node.sh).
#   run.sh FILE [ARGUMENT…]
#   run.sh --tool NAME [ARGUMENT…]
# Ends in `exec`: signals reach the program, and its exit status is the script's.
set -eu
. "$(dirname -- "$0")/node.sh"
find_node
if [ "$1" = --tool ]; then
  tool="$root/node_modules/.bin/$2"
  shift 2
  PATH="$(dirname -- "$node_bin"):$root/node_modules/.bin:$PATH"
  export PATH
  exec "$node_bin" "$tool" "$@"
fi
# Settings of glibc's allocator. Huge pages, if the kernel grants them, reduce TLB misses of key
# lookups. Large blocks use mmap, so that freed memory returns to the system. Fewer arenas use less
# memory.
tunables=glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=262144:glibc.malloc.arena_max=2
GLIBC_TUNABLES="${GLIBC_TUNABLES:-$tunables}"
export GLIBC_TUNABLES
# Cache compiled code next to the dependencies, which makes the next start about a second faster.
# The cache contains only code; if it cannot be written, Node runs without it.
NODE_COMPILE_CACHE="${NODE_COMPILE_CACHE:-$root/node_modules/.cache/node}"
export NODE_COMPILE_CACHE
# Limits of V8's heap: a young generation of 2 * 4 MiB, and a collection of old objects when the
# heap has grown 2.5 times. V8's defaults use more memory under load and collect everything twice a
# second (docs/decisions/performance.md).
#
# Without --disable-sigusr1, that signal would open Node's debugger, which has no password, to every
# user of the machine.
exec "$node_bin" --disable-sigusr1 --max-semi-space-size=4 --heap-growing-percent=150 \
  --no-parallel-scavenge --require "$root/scripts/hangup.cjs" "$@"
