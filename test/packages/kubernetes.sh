# The chart, on a real kubelet.
. "$ROOT/test/packages/helm.sh"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt \
  -subj /CN=strongroom 2>/dev/null
kubectl create secret tls tls --cert tls.crt --key tls.key >/dev/null
kubectl create -f - >/dev/null <<END
---
{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: backup },
  spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
END

prints 'needs a key-encryption key' helm template "$FILES/strongroom-chart-$OLD.tgz"
prints 'additional prop' helm template "$FILES/strongroom-chart-$OLD.tgz" --set cluster.node=3
prints ServiceMonitor helm template "$FILES/strongroom-chart-$OLD.tgz" \
  --set 'kek.services={aws:x},serviceMonitor.enabled=true'

step "one node with a backup"
name=strongroom-one tls=()
deploy "$OLD" backup.existingClaim=backup
prints audit.jsonl run ls /var/lib/strongroom-state/state
step "kill; a new pod on a volume that the kubelet opens to its group again; upgrade"
pkill -9 -f 'strongroom.js serve'
keeps_data
chmod g-s volumes/*
replace $name-0
keeps_data
prints 'removed group access' kubectl logs $name-0
deploy "$NEW" backup.existingClaim=backup
prints "Strongroom $NEW is ready.*backup " kubectl logs $name-0
step "uninstall, install an older version on the same volume"
helm uninstall $name --wait >/dev/null
deploy "$OLD" backup.existingClaim=backup
step "restore the backup on an empty volume"
apply "$NEW" backup.existingClaim=backup,maintenance=true --wait
wipe $name-0
run strongroom backup restore --data-dir /var/lib/strongroom/data >/dev/null
deploy "$NEW" backup.existingClaim=backup
helm uninstall $name --wait >/dev/null

step "a cluster under an arbitrary user id, applied twice as Argo CD does, with the console"
(
  name=strongroom-any tls=()
  ids=podSecurityContext.runAsUser=1000680000,podSecurityContext.runAsGroup=0
  values=kek.existingSecret=kek,cluster.enabled=true,cluster.nodes=2,etcd.members=1
  values=$values,$ids,podSecurityContext.fsGroup=1000680000
  values=$values,console.url=https://ops.example.com/db,console.tlsSecret=tls
  render() { helm template $name "$FILES/strongroom-chart-$OLD.tgz" --set "$values"; }
  secrets() { kubectl get secret $name $name-etcd -o 'jsonpath={.items[*].data}'; }
  render | kubectl apply -f - >/dev/null
  ready $name 2
  before=$(secrets)
  # Kubernetes has filled in no field that the chart then resets.
  render | kubectl diff -f -
  kubectl delete job $name-setup >/dev/null
  render | kubectl apply -f - >/dev/null
  soon prints kept kubectl logs job/$name-setup
  [ "$(secrets)" = "$before" ]
  prints uid=1000680000 run id
  replace $name-0
  prints https://ops.example.com/db/#token= run strongroom console
  console=$(kubectl get service $name-console -o 'jsonpath={.spec.clusterIP}')
  soon prints /db/console.js curl -sk -H 'Host: ops.example.com' "https://$console:6381/db"
  render | kubectl delete -f - >/dev/null
)

step "a cluster with TLS, after an installation with a wrong KEK"
name=strongroom tls=(--tls --cacert tls.crt) count=0
values=cluster.enabled=true,tls.existingSecret=tls
apply "$OLD" $values,kek.existingSecret=missing
soon kubectl get pod strongroom-0
apply "$OLD" $values
delete_pods -l app.kubernetes.io/instance=strongroom,app.kubernetes.io/component=node
deploy "$OLD" $values
for pod in strongroom-{,etcd-}{0,1,2}; do
  step "delete $pod"
  replace "$pod"
  keeps_data
done
step "delete all pods"
delete_pods -l app.kubernetes.io/name
keeps_data
step "kill all nodes"
ready strongroom 3
pkill -9 -f 'strongroom.js serve'
keeps_data
step "upgrade"
prints 'cluster.enabled was true' apply "$NEW" tls.existingSecret=tls
deploy "$NEW" $values
soon run strongroom cluster doctor --deep

step "a node and a member of etcd lose their volumes"
wipe strongroom-1 strongroom-etcd-0
keeps_data
soon run strongroom cluster doctor --deep

step "four nodes, and three again"
deploy "$NEW" $values,cluster.nodes=4
deploy "$NEW" $values
kubectl delete pvc {data,state}-strongroom-3 >/dev/null
run strongroom cluster remove strongroom-3 >/dev/null
soon run strongroom cluster doctor

step "uninstall, install on the same volumes"
helm uninstall $name --wait >/dev/null
deploy "$NEW" $values

step "a second cluster with an existing etcd"
(
  name=strongroom-two tls=() count=0
  url=https://strongroom-etcd-X.strongroom-etcd.default.svc:2379
  etcd="etcd.tlsSecret=strongroom-etcd,etcd.endpoints={${url/X/0},${url/X/1},${url/X/2}}"
  deploy "$NEW" "cluster.enabled=true,cluster.nodes=2,$etcd"
  replace $name-0
  keeps_data
  helm uninstall $name --wait >/dev/null
)
keeps_data

step "after etcd was wiped, no node founds a database, even with one empty node"
kubectl scale statefulset strongroom{,-etcd} --replicas 0 >/dev/null
soon prints 'No resources' kubectl get pods
kubectl delete pvc data-strongroom-{2,etcd-{0,1,2}} >/dev/null
kubectl scale statefulset strongroom{,-etcd} --replicas 3 >/dev/null
for n in 0 1; do
  soon prints 'waiting.*LOG_LOST' kubectl exec strongroom-$n -- strongroom status
done
soon prints CLUSTER_NOT_FOUNDED kubectl logs strongroom-2
ready strongroom '0|'
kubectl exec strongroom-0 -- strongroom cluster recover --nodes 2 >/dev/null
keeps_data
ready strongroom 3
no_plaintext volumes own/var/log
