# The chart's procedures for KEKs, erasure, certificates, the password and the audit log.
. "$ROOT/test/packages/helm.sh"
name=strongroom tls=(--tls --cacert tls.crt)
kubectl create -f - >/dev/null <<END
---
{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: backup },
  spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
END

# store SECRET FLAG…: creates or overwrites it. The kubelet updates a changed pod's volumes at once.
store() {
  kubectl create secret generic "$@" --dry-run=client -o yaml |
    kubectl apply --server-side --force-conflicts -f - >/dev/null
  kubectl annotate pods --all --overwrite "changed=$SECONDS" >/dev/null
}
certify() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key \
    -out tls.crt -subj "/CN=$1" -days 90 2>/dev/null
  store tls --from-file=tls.crt --from-file=tls.key
}
in_each_pod() { for n in 0 1 2; do soon prints "$1" kubectl exec $name-$n -- "${@:2}"; done; }
kek_id() { run strongroom keys status | grep -o 'local:[0-9a-f]*' | sed -n 1p; }

step "a cluster with TLS, a backup and an audit rule"
certify first
kubectl create secret generic $name --from-literal=password=first >/dev/null
values=cluster.enabled=true,etcd.members=1,tls.existingSecret=tls,backup.existingClaim=backup
deploy "$NEW" $values
run strongroom audit add 'tenant:*' >/dev/null
prints OK cli set tenant:1:name $secret

step "a renewed certificate"
certify second
for n in 0 1 2; do soon prints 'TLS files were reloaded' kubectl logs $name-$n; done
keeps_data

step "the KEK's Secret is overwritten, and the running pods adopt the new key"
lost=$(kek_id)
new_kek kek
store kek --from-file=kek
in_each_pod KEK_REPLACED strongroom keys status
in_each_pod '^$' kill -HUP 1
run strongroom keys rewrap --add file:/etc/strongroom/kek/kek >/dev/null
run strongroom keys rewrap --remove "$lost" --yes >/dev/null
in_each_pod '^$' kill -HUP 1
in_each_pod works strongroom keys rewrap
soon run strongroom keys rewrap

step "an erasure"
kubectl exec -i $name-0 -- strongroom erase --prefix-file /dev/stdin --now --yes --wait \
  <<<tenant:1: >/dev/null 2>&1
prints erasure-certificate run strongroom erase certificate latest
prints erased-in-etcd run strongroom health

step "a KEK change through a second Secret, and a new password"
new_kek kek-2
store kek-2 --from-file=kek=kek-2
store $name --from-literal=password=second
deploy "$NEW" "$values,kek.otherSecrets={kek-2}"
prints WRONGPASS cli auth first
run strongroom keys rewrap --replace "$(kek_id)" --by file:/etc/strongroom/keks/kek-2/kek --yes \
  >/dev/null
deploy "$NEW" $values,kek.existingSecret=kek-2
kubectl delete secret kek >/dev/null
[[ $(run strongroom health) != *erased-in-etcd* ]]
prints 'drill passed' run strongroom backup drill --work-dir /var/lib/strongroom

step "the audit log has outlasted the pods"
prints 'write +set' run strongroom audit who tenant:1:name
run sh -c 'cd $STRONGROOM_STATE_DIR && tar -c audit.jsonl*' >audit.tar
prints audit.jsonl tar -tf audit.tar
no_plaintext volumes own/var/log
