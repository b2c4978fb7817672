# The tarball runs from any folder, through a link, without Node.js in the PATH.
. "$ROOT/test/packages/checks.sh"
mkdir bin
ln -s "$(command -v readlink)" "$(command -v flock)" bin/
bare=(env -i "PATH=$PWD/bin" "HOME=$PWD")
for version in "$OLD" "$NEW"; do tar -xzf "$FILES/strongroom-$version-linux-x64.tar.gz"; done
top=$PWD/strongroom-$OLD-linux-x64
ln -s "$top/bin/strongroom" bin/
"${bare[@]}" strongroom keygen --out kek >/dev/null
start() {
  "${bare[@]}" strongroom serve --kek file:kek >>log 2>&1 &
  keeps_data
}

step "start, kill, upgrade"
start
prints 'native addon' "${bare[@]}" strongroom status
prints '#token=' "${bare[@]}" strongroom console
prints 'Strongroom' curl -sS http://127.0.0.1:6381/console.js
kill -9 $! && wait $! 2>/dev/null || true
start
kill $! && wait $!
ln -sf "$PWD/strongroom-$NEW-linux-x64/bin/strongroom" bin/
start
prints "Strongroom $NEW is ready" cat log
kill $! && wait $!
no_plaintext data .strongroom log

step "the addon needs only glibc 2.28, and a node without it says so"
newest=$(objdump -T "$top/lib/strongroom.node" | grep -o 'GLIBC_2\.[0-9]*' | sort -V | tail -n 1)
[ "${newest#GLIBC_2.}" -le 28 ]
rm "strongroom-$NEW-linux-x64/lib/strongroom.node"
start
soon prints 'native addon not available' cat log
kill $! && wait $!

step "etcd and its licenses are included"
prints 'part of the cluster' "${bare[@]}" "$top/bin/strongroom" cluster init --setup-only \
  --announce 127.0.0.1 --kek file:kek
grep -q PUC-Rio "$top/NOTICE"
grep -q '^==== go.etcd.io/etcd/server/v3 ' "$top/ETCD-LICENSES"

step "the cloud SDKs load, and completion works"
for sdk in @aws-sdk/client-{kms,s3} @azure/{identity,keyvault-keys} @google-cloud/kms; do
  (cd "$top/lib/app" && ../node --input-type=module --eval "await import('$sdk')")
done
. "$top/share/bash-completion/completions/strongroom"
COMP_WORDS=(strongroom backup re) COMP_CWORD=2
_strongroom strongroom re backup
prints restore echo "${COMPREPLY[@]}"
