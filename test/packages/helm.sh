# Prepares a kubelet for the chart, under the policy `restricted`.
. "$ROOT/test/packages/kubelet.sh"
report() { kubectl get pods && kubectl logs --prefix --tail 8 -l app.kubernetes.io/name; }
trap '[ $? = 0 ] || report' EXIT
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted >/dev/null
kubectl create secret generic kek --from-file=kek >/dev/null

# apply VERSION VALUES [FLAG…]: installs or upgrades the release `name`.
apply() {
  helm upgrade --install "$name" "$FILES/strongroom-chart-$1.tgz" \
    --set "kek.existingSecret=kek,$2" "${@:3}" >/dev/null
}
# deploy VERSION VALUES: also waits, and connects to the Service.
deploy() {
  apply "$@" --wait --timeout 5m
  REDISCLI_AUTH=$(kubectl get secret "$name" -o 'jsonpath={.data.password}' | base64 -d)
  address=(-h "$(kubectl get service "$name" -o 'jsonpath={.spec.clusterIP}')" -p 6380 "${tls[@]}")
  keeps_data
}
# ready SET COUNT
ready() {
  soon prints "^($2)\$" kubectl get statefulset "$1" -o 'jsonpath={.status.readyReplicas}'
}
# delete_pods NAME… | -l SELECTOR: waits until these pods are gone. The wait of kubectl 1.34 itself
# can mistake a successor for the deleted pod, and then never ends (kubernetes/kubernetes#135562).
delete_pods() {
  local uids
  uids=$(kubectl get pods "$@" --no-headers -o custom-columns=:metadata.uid)
  kubectl delete pods "$@" --wait=false >/dev/null
  soon are_gone "$uids"
}
are_gone() {
  local present
  present=$(kubectl get pods --no-headers -o custom-columns=:metadata.uid) &&
    ! grep -F "$1" <<<"$present"
}
# Deletes a pod, and waits until its successor is ready.
replace() {
  delete_pods "$1"
  soon kubectl wait --for=condition=Ready "pod/$1" --timeout=10s
}
# Replaces the volumes of these pods by empty ones.
wipe() {
  kubectl delete pvc "${@/#/data-}" --wait=false >/dev/null
  delete_pods "$@"
  soon kubectl wait --for=condition=Ready "${@/#/pod/}" --timeout=10s
}
run() { kubectl exec "$name-0" -- "$@"; }
