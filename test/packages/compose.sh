# Both files for Compose, with podman as the engine.
. "$ROOT/test/packages/engine.sh"
serve_engine
printf '%s\n' PASSWORD=password MEMORY=1g >.env
cp "$FILES"/compose*.yaml .

for file in compose.yaml compose-cluster.yaml; do
  compose() { docker-compose --progress quiet -p "${file%.yaml}" -f $file "$@"; }
  count=0
  [ $file = compose.yaml ] || address=(-p 7001)
  step "$file: start"
  export IMAGE=localhost/strongroom:$OLD ETCD_IMAGE=localhost/strongroom-etcd:$OLD
  compose up --detach
  keeps_data
  step "kill, upgrade"
  compose kill
  compose up --detach
  keeps_data
  unset IMAGE ETCD_IMAGE
  compose up --detach
  keeps_data
  prints "Strongroom $NEW is ready" compose logs
  compose down
done

step "a node and a member of etcd have lost their volumes"
podman volume rm compose-cluster_{node-1,etcd-3} >/dev/null
compose up --detach
keeps_data
soon compose exec -T node-1 strongroom cluster doctor --deep
compose stop etcd-1
keeps_data
compose down

step "two empty members do not found an etcd while the third may have data"
podman volume rm compose-cluster_etcd-{1,2} >/dev/null
compose up --detach etcd-1 etcd-2
for n in 1 2; do soon prints 'not all are empty.*not all are empty' compose logs etcd-$n; done
compose down
# The DNS server is silent about a container that has stopped, and a node must not wait for it.
! grep 'resorting to SIGKILL' engine.log || fail "a container did not stop in time"
no_plaintext lib/containers/storage/volumes
