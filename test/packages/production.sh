# Runs the commands and files of docs/operations/production.md on hosts that each have a real
# systemd and a network namespace. Vault, MinIO and the operator's workstation are at 10.0.0.100.
. "$ROOT/test/packages/checks.sh"
export REDISCLI_AUTH=ADMIN_PASSWORD VAULT_ADDR=http://127.0.0.1:8100 VAULT_TOKEN=root

# block STEP [N]: prints the Nth code block of a step of the guide.
block() {
  awk -v step="$1." -v n="${2:-1}" '
    /^## / { here = $2 == step }
    here && /^```/ { fences++; next }
    here && fences == 2 * n - 1' "$ROOT/docs/operations/production.md" | grep .
}
init_of() { pgrep -x -P "$(cat "$1.pid")" systemd; }
on() { nsenter -t "$(init_of "$1")" -a env -i PATH=/usr/sbin:/usr/bin sh -ec "cd /root; $2"; }
admin() { on "$1" "sudo -u strongroom strongroom $2"; }
use() { address=(-h "10.0.0.$1" -p 6380 --tls --cacert ca.pem); }
is_healthy() {
  soon prints 'no problem was found' admin "$1" 'cluster doctor'
  soon prints $'^the cluster can lose any one machine\nno alarm\nlast ' admin "$1" health
}

power_on() {
  bash "$ROOT/test/packages/host.sh" "$1" &>"host$1.log" &
  echo $! >"$1.pid"
}
switch_off() {
  ip link set "host$1" down
  kill -9 "$(init_of "$1")"
  wait "$(cat "$1.pid")" || true
}

prepare() {
  rm -rf "host$1" && mkdir "host$1"
  tar -xf "$ROOT/.release/bookworm.tar" -C "host$1"
  echo "10.0.0.100 vault-1.example vault-2.example" >>"host$1/etc/hosts"
  echo "127.0.0.1 localhost host$1" >>"host$1/etc/hosts"
  echo "host$1" >"host$1/etc/hostname"
  cp "$FILES/strongroom_${NEW}_amd64.deb" "10.0.0.$1"/node.* vault-?.token "host$1/root"
  power_on "$1"
  soon prints 'running|degraded' on "$1" 'systemctl is-system-running'
  prints 'was not started' on "$1" "$(block 2)"
  prints '^disabled$' on "$1" 'systemctl is-enabled strongroom'
  local etc=host$1/etc
  [ ! -e "$etc/strongroom/kek" ]
  block 3 1 >"$etc/strongroom/strongroom.conf"
  install -m 644 vault.pem "$etc/strongroom"
  { block 3 2 && cat environment; } >"$etc/strongroom/environment"
  mkdir "$etc/systemd/system/strongroom.service.d"
  block 3 3 >"$etc/systemd/system/strongroom.service.d/override.conf"
  on "$1" 'systemctl daemon-reload'
}

step "the network, Vault and MinIO"
ip link add lan type bridge
ip address add 10.0.0.100/24 dev lan
ip link set lan up
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=vault \
  -addext subjectAltName=DNS:vault-1.example,DNS:vault-2.example \
  -keyout vault.key -out vault.pem 2>/dev/null
echo 'listener "tcp" {
  address = "10.0.0.100:8200", tls_cert_file = "vault.pem", tls_key_file = "vault.key"
}' >vault.hcl
vault server -dev -dev-no-store-token -dev-root-token-id=root -dev-listen-address=127.0.0.1:8100 \
  -config=vault.hcl &>vault.log &
mkdir -p buckets/example-backups
HOME=$PWD MINIO_ROOT_USER=ACCESS_KEY MINIO_ROOT_PASSWORD=SECRET_KEY \
  minio server buckets &>minio.log &
soon vault secrets enable transit
vault write -f transit/keys/strongroom >/dev/null
grep '^ *path "' "$ROOT/docs/operations/key-services.md" |
  vault policy write strongroom - >/dev/null
for n in 1 2; do
  vault token create -policy=strongroom -period=768h -field=token >vault-$n.token
done
printf '%s\n' AWS_ENDPOINT_URL=http://10.0.0.100:9000 VAULT_CACERT=/etc/strongroom/vault.pem \
  >environment

step "install and configure"
sh -ec "$(block 1)" 2>/dev/null
for host in 1 2 3; do prepare $host; done

step "form the cluster"
token=$(on 1 "$(block 4 1)" | tee init.log | grep -o 'join2\.[^ ]*')
prints 'cannot afford to lose a machine, because it has 1 of 3' admin 1 status
on 2 "$(block 4 2 | sed "s/TOKEN/$token/")" >join.log
(umask 077 && echo "$token" >host3/root/token)
on 3 'sudo strongroom cluster join --token-file token --announce 10.0.0.3' >>join.log
soon prints 'can lose any one machine' admin 3 'cluster status'
prints 'can lose any one machine' on 3 'sudo strongroom cluster status'
use 3 && keeps_data

step "users, the backup and alerts"
prints $'^OK\nOK$' sh -ec "$(block 5)"
on 1 "$(block 6)" >drill.log
test -s host1/usr/share/doc/strongroom/ops/alerts/strongroom.rules.yml
soon prints 'strongroom_cluster_can_lose_machine 1' curl -sS --noproxy '*' 10.0.0.1:6383/metrics
is_healthy 2

step "a refused command leaves the service running"
prints CONFIG_INVALID on 3 'sudo strongroom cluster join join2.broken --announce 10.0.0.3'
is_healthy 3

step "replace a machine"
switch_off 2
keeps_data
soon prints 'machine 10.0.0.2:6382 is down' admin 1 health
prepare 4
on 4 "$(block 8 2 | sed "s/TOKEN/$(admin 3 'cluster token')/")" >>join.log
use 4 && keeps_data
is_healthy 4

step "a power failure of all machines"
for host in 1 3 4; do switch_off $host; done
for host in 1 3 4; do power_on $host; done
keeps_data
is_healthy 1

step "recover from the loss of two machines"
for host in 1 3; do switch_off $host; done
soon prints 'recover --lost 10.0.0.1:6382,10.0.0.3:6382' admin 4 'cluster doctor'
on 4 'sudo strongroom cluster recover --lost 10.0.0.1:6382,10.0.0.3:6382 --yes' >recover.log
keeps_data
no_plaintext host?/var/lib/strongroom{,-state} host?/var/log buckets
! grep -rl 'PRIVATE KEY' host?/var/lib/strongroom{,-state} || fail "these files have private keys"

step "restore the backup after the loss of all machines"
soon prints 'restores .*; 0.0 s behind' admin 4 status
switch_off 4
prepare 2
on 2 'sudo strongroom-task backup restore --data-dir /var/lib/strongroom/data' >restore.log
on 2 'sudo strongroom cluster init --announce 10.0.0.2' >>restore.log
use 2 && keeps_data
soon prints 'restores .*; 0.0 s behind' admin 2 status
