# The chart grows from one group to two, on a real kubelet.
. "$ROOT/test/packages/helm.sh"
name=strongroom tls=()
values=cluster.enabled=true,cluster.nodes=2,etcd.members=1
pods() { kubectl get pods -l 'app.kubernetes.io/component in (node,etcd)' -o "jsonpath=$1"; }
# The nodes redirect clients to the names of their pods.
echo "nameserver $ip
search default.svc.cluster.local cluster.local" >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
keys=$(seq 200)
# each COMMAND: runs it for all keys with a cluster client, and prints the replies on one line.
each() { for n in $keys; do echo "${1//N/$n}"; done | cli -c | grep -v Redirected | xargs; }
has_keys() { [ "$(each 'get key:N')" = "$(xargs <<<"$keys")" ]; }

step "one group, and an upgrade"
deploy "$OLD" $values
each 'set key:N N' >/dev/null
deploy "$NEW" $values
has_keys
before=$(pods '{.items[*].metadata.uid}')

step "a second group restarts no pod"
prints '^OK$' cli config set cluster-enabled yes
values=$values,cluster.groups=2
tls=(-c)
deploy "$NEW" $values
for uid in $before; do prints "$uid" pods '{.items[*].metadata.uid}'; done
soon prints ' 1 +strongroom-g1-' run strongroom cluster slots

step "balance"
run strongroom cluster balance --by bytes >/dev/null
soon has_keys
prints '^[1-9]' redis-cli -h strongroom-g1-0.strongroom-nodes -p 6380 dbsize
soon run strongroom cluster doctor --deep
prints 'cluster.groups was 2' apply "$NEW" $values,cluster.groups=1

step "the etcd of group 1 is down"
kubectl scale statefulset strongroom-etcd-g1 --replicas 0 >/dev/null
soon prints 'the etcd of group 1 has no quorum' run strongroom cluster doctor
# This key is in slot 3300, which has stayed in group 0.
soon prints '^OK$' redis-cli -c -h strongroom-0.strongroom-nodes -p 6380 set b 1
kubectl scale statefulset strongroom-etcd-g1 --replicas 1 >/dev/null
soon has_keys

step "delete all pods"
delete_pods -l app.kubernetes.io/name
keeps_data
soon has_keys
soon run strongroom cluster doctor --deep

step "remove group 1"
run strongroom cluster move --from 1 --to 0 --count 16384 >/dev/null
soon run strongroom cluster remove-group 1
deploy "$NEW" "$values,cluster.removedGroups={1}"
soon has_keys
soon prints 'No resources' kubectl get pods -l strongroom/group=1
soon run strongroom cluster doctor
no_plaintext volumes own/var/log
