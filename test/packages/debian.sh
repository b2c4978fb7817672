# The Debian package, in a system with a real systemd.
. "$ROOT/test/packages/checks.sh"
step "lintian"
lintian --allow-root --fail-on error "$FILES/strongroom_${OLD}_amd64.deb"
version() { dpkg-deb --field "$FILES/strongroom_$1_amd64.deb" Version; }
dpkg --compare-versions "$(version "$OLD")" lt "$(version "$NEW")"

mkdir system
tar -xf "$ROOT/.release/bookworm.tar" -C system
cp "$FILES"/strongroom_*_amd64.deb system/srv
systemd-nspawn -D system --boot --register=no --keep-unit --console=passive --quiet &
soon pgrep -x systemd
inside() { nsenter -t "$(pgrep -xo systemd)" -a env -i PATH=/usr/sbin:/usr/bin "$@"; }
show() { inside systemctl show --value -p "$1" strongroom; }
soon prints 'running|degraded' inside systemctl is-system-running

step "install"
prints 'created the key' inside dpkg -i "/srv/strongroom_${OLD}_amd64.deb"
# systemd has waited for the notification.
prints '^active$' show ActiveState
prints PONG cli ping
keeps_data
prints 'native addon' inside runuser -u strongroom -- strongroom status
prints 'strongroom.service: [01]\.' inside systemd-analyze security strongroom
inside systemctl reload strongroom
soon prints 'configuration was reloaded' inside journalctl -u strongroom

step "kill, upgrade"
inside kill -9 "$(show MainPID)" 2>/dev/null || inside systemctl kill -s KILL strongroom
keeps_data
inside dpkg -i "/srv/strongroom_${NEW}_amd64.deb" >/dev/null
keeps_data
soon prints "Strongroom $NEW is ready" inside journalctl -u strongroom

step "a wrong KEK causes no restart"
mv system/etc/strongroom/kek kek
new_kek system/etc/strongroom/kek
! inside systemctl restart strongroom 2>/dev/null || fail "it started with a wrong KEK"
prints '^78$' show ExecMainStatus
prints '^failed$' show ActiveState
step "nor does a missing one, and a new installation creates no other"
rm system/etc/strongroom/kek
inside dpkg --purge strongroom >/dev/null 2>&1
prints 'is not ready' inside dpkg -i "/srv/strongroom_${OLD}_amd64.deb"
[ ! -e system/etc/strongroom/kek ]
prints '^243$' show ExecMainStatus
prints '^failed$' show ActiveState
mv kek system/etc/strongroom/kek

step "restore a backup, as in docs/install.md"
inside install -d -o strongroom -m 700 /var/backups/strongroom
echo backup /var/backups/strongroom >>system/etc/strongroom/strongroom.conf
inside systemctl start strongroom
keeps_data
task() { inside strongroom-task "$@"; }
soon task backup verify
inside systemctl stop strongroom
mv system/var/lib/strongroom/data{,.old}
task backup restore --data-dir /var/lib/strongroom/data >/dev/null
inside systemctl start strongroom
keeps_data

step "the key as an encrypted credential, without a TPM"
inside systemd-creds encrypt --with-key=host --name=kek /etc/strongroom/kek{,.cred} 2>/dev/null
mkdir system/etc/systemd/system/strongroom.service.d
sed -n '/^\[Service\]/,/^```/{/^```/q;p}' "$ROOT/docs/install.md" \
  >system/etc/systemd/system/strongroom.service.d/override.conf
rm system/etc/strongroom/kek
inside systemctl daemon-reload
inside systemctl restart strongroom
keeps_data
task backup list >/dev/null

step "a standby, as in docs/operations/second-site.md"
inside systemctl disable --quiet --now strongroom
mv system/var/lib/strongroom/data{,.first}
# The restore above has left a second timeline.
rm -r "$(ls -dtr system/var/backups/strongroom/0/* | head -1)"
inside cp -rs /etc/systemd/system/strongroom{,-standby}.service.d
inside systemctl enable --quiet --now strongroom-standby
soon prints 'the standby is following' inside journalctl -u strongroom-standby
prints 'standby.service: [01]\.' inside systemd-analyze security strongroom-standby
inside dpkg -i "/srv/strongroom_${NEW}_amd64.deb" >/dev/null
prints '^inactive$' show ActiveState
inside systemctl disable --quiet --now strongroom-standby
prints 'last write' task backup restore --promote
inside systemctl enable --quiet --now strongroom
keeps_data

step "an upgrade moves a state directory that is beside the data"
inside systemctl stop strongroom
mv system/var/lib/strongroom{-state,}/state
inside dpkg -i "/srv/strongroom_${NEW}_amd64.deb" >/dev/null
keeps_data
test -s system/var/lib/strongroom-state/state/audit.jsonl -a ! -e system/var/lib/strongroom/state

step "purge, install again"
inside dpkg --purge strongroom >/dev/null 2>&1
inside dpkg -i "/srv/strongroom_${NEW}_amd64.deb" >/dev/null 2>&1
keeps_data

step "the single node becomes the first machine of a cluster"
prints 'converting.*service is running' inside strongroom cluster init --announce 127.0.0.1
keeps_data
no_plaintext system/var/lib/strongroom{,-state} system/var/{log,backups}
