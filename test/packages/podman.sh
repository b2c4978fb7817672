# The image runs without root, without capabilities, and with a read-only root.
. "$ROOT/test/packages/engine.sh"
start() {
  podman run --detach --name db --read-only --cap-drop all -p 127.0.0.1:6380:6380 \
    -v data:/var/lib/strongroom -v state:/var/lib/strongroom-state \
    -v ./kek:/run/kek:ro -e STRONGROOM_KEK=file:/run/kek \
    -e STRONGROOM_REQUIREPASS=password "localhost/strongroom:$1" >/dev/null
  keeps_data
}

step "start"
start "$OLD"
podman healthcheck run db
prints '^10001$' podman exec db id -u
prints 'native addon' podman exec db strongroom status
prints audit.jsonl podman exec db ls /var/lib/strongroom-state/state

step "kill, upgrade"
podman kill db >/dev/null
podman wait db >/dev/null
podman rm db >/dev/null
start "$OLD"
podman stop db >/dev/null
prints '^0$' podman wait db
podman rm db >/dev/null
start "$NEW"
prints "Strongroom $NEW is ready" podman logs db
no_plaintext lib/containers/storage/volumes
