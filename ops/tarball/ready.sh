#!/bin/sh
# The health check of the container image: ends with 0 if the node is ready. It counts against the
# container's memory limit, so it uses BusyBox instead of a second Node.js.
exec /bin/busybox wget -q -Y off -O /dev/null \
  "http://127.0.0.1:${STRONGROOM_HEALTH_PORT:-6383}/readyz"
