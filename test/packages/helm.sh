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
# Deletes a pod, and waits until its successor is ready.
replace() {
  kubectl delete pod "$1" >/dev/null
  soon kubectl wait --for=condition=Ready "pod/$1" --timeout=10s
}
# Replaces the volumes of these pods by empty ones.
wipe() {
  kubectl delete pvc "${@/#/data-}" --wait=false >/dev/null
  kubectl delete pod "$@" >/dev/null
  soon kubectl wait --for=condition=Ready "${@/#/pod/}" --timeout=10s
}
run() { kubectl exec "$name-0" -- "$@"; }
