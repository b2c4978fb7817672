# Sourced by the other scripts. Sets `root` and `node_bin`, the Node that runs the sources: the
# pinned version in node_modules, or else a global one that runs TypeScript without a flag (24.12 or
# newer).

root=$(CDPATH='' cd -- "$(dirname -- "$0")/.." && pwd)

find_node() {
  # npm installs only the package for this platform. On a musl system the file does not run.
  for pinned in linux-x64 linux-arm64 bin-darwin-arm64 darwin-x64; do
    node_bin="$root/node_modules/node-$pinned/bin/node"
    if [ -x "$node_bin" ] && "$node_bin" --version >/dev/null 2>&1; then return 0; fi
  done
  # npm puts a link to that file at the beginning of PATH, where it would hide the global Node.
  PATH=$(printf '%s\n' "$PATH" | tr : '\n' | grep -v '/node_modules/\.bin$' | tr '\n' :)
  PATH=${PATH%:}
  node_bin=$(command -v node || true)
  if [ -n "$node_bin" ] && "$node_bin" -e '
    const [major, minor] = process.versions.node.split(".").map(Number);
    process.exit(major > 24 || (major === 24 && minor >= 12) ? 0 : 1)'; then
    return 0
  fi
  echo "strongroom: needs Node 24.12 or newer. Run 'npm ci' in $root, which brings it on macOS" \
    "and on Linux with glibc, or install it." >&2
  return 1
}

# Ends the script if the dependencies are missing.
need_packages() {
  [ ! -f "$root/node_modules/.package-lock.json" ] || return 0
  echo "strongroom: the dependencies are not installed. Run 'npm ci' in $root" >&2
  exit 1
}
