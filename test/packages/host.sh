# host.sh N: boots the system in the folder hostN, with the address 10.0.0.N on the bridge `lan`.
set -eu
name=host$1
if [ ! -e "/run/netns/$name" ]; then
  ip netns add "$name"
  ip link add "$name" master lan type veth peer name eth0 netns "$name"
  ip -n "$name" address add "10.0.0.$1/24" dev eth0
  for device in lo eth0; do ip -n "$name" link set $device up; done
fi
ip link set "$name" up
# Each systemd manages the cgroups below its own, so the hosts must not share one.
for place in $(findmnt -rn -t cgroup,cgroup2 -o TARGET | sort -u); do
  [[ $place != */cpuset ]] || continue
  mkdir "$place/$name-$$"
  echo $$ >"$place/$name-$$/cgroup.procs"
done
exec nsenter --net="/run/netns/$name" \
  systemd-nspawn -D "$name" --boot --register=no --keep-unit --console=passive --quiet
