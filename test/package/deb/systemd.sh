# The package's life cycle, under systemd.
. /check/common.sh || exit
lattice() { sudo lattice "$@"; }
pid() { systemctl show --value -p MainPID lattice; }
listens_on_lan() { awk '$4 == "0A" { print $2 }' /proc/net/tcp* | grep -v ^0100007F; }
history() { lattice data export --device freezer --from 2000-01-01; }
has_history() { history | cmp - /tmp/history; }
move_aside() { systemctl stop lattice && mv $data "$data.$1"; }
upgrades=/var/backups/lattice/upgrades
useradd -m owner
chmod 700 /home/owner
cd /home/owner

not command -v node
dpkg-deb -R /check/lattice.deb /check/older
sed -i 's/^Version:.*/Version: 0.3.0/' /check/older/DEBIAN/control
dpkg-deb -Znone -b /check/older
says 'Console +http://127.0.0.1:8080' install_deb /check/older.deb
systemctl is-enabled lattice
[ "$(stat -c %U "/proc/$(pid)")" = lattice ]
not listens_on_lan
says '<html' curl -fsSL -b none "$(lattice serve | awk '$1 == "Console" { print $2 }')"
store_reading
eventually lattice status
says 'use sudo' not sudo -u owner lattice status
ok "installs without Node.js, runs on loopback under $(systemctl --version | sed 1!d), and stores a reading"

before=$(pid)
password=$(lattice serve | awk '$1 == "Password" { print $2 }')
[ "$(pid)" = "$before" ]
journalctl >/var/log/journal.txt
not grep -rF -e "$password" -e token= /var/log
not sudo -u owner cat /run/lattice.banner
ok 'shows the password and the login link to root, and logs neither'

lattice backup site.backup
[ -s /home/owner/site.backup ]
mkdir /mnt/usb
mount -t tmpfs tmpfs /mnt/usb
lattice backups --schedule daily --folder /mnt/usb/lattice
eventually lattice restore --dry-run /mnt/usb/lattice
lattice key rotate
recovery_key=$(lattice backups --sheet | sed -n 's/^Recovery key  //p')
not says . find $data ! -user lattice
ok "sudo commands take relative paths, and leave the service's files readable; it sees a drive mounted later"

says 'Recommends: rclone' dpkg -s lattice
mkdir /tmp/dav /run/systemd/system/lattice.service.d
rclone serve webdav /tmp/dav --addr 127.0.0.1:4200 &
eventually curl -fs http://127.0.0.1:4200
printf '[Service]\nExecReload=rclone touch :webdav:probe --webdav-url http://127.0.0.1:4200\n' >/run/systemd/system/lattice.service.d/probe.conf
systemctl daemon-reload
systemctl reload lattice
[ -e /tmp/dav/probe ]
kill $!
ok "rclone runs in the service's sandbox"

says 'is invalid' not lattice serve --listen 'no address'
systemctl is-active lattice
says 'Open to other machines' lattice serve --listen 0.0.0.0
listens_on_lan
lattice serve --listen localhost
not listens_on_lan
ok 'opens to the LAN and closes again; a wrong option leaves it running'

lattice encryption generate-key /etc/lattice.key
chown lattice /etc/lattice.key
lattice serve --encryption-key-file /etc/lattice.key
not grep -F -- "$password" $data/mesh.json
lattice service install --serial
systemctl daemon-reload
systemctl restart lattice
lattice serve
grep -E '^Groups:.*\b20\b' "/proc/$(pid)/status"
eventually has_reading
rm /etc/systemd/system/lattice.service
systemctl daemon-reload
ok 'runs encrypted, and in the dialout group after service install --serial'

move_aside first
mkdir $data
tar -xmf /check/serve.tar.gz -C $data
install_deb
not systemctl is-active lattice
tar -df $upgrades/*-0.3.0.tar -C $data ./secrets.json ./store
lattice serve
eventually lattice status
history >/tmp/history
[ "$(grep -c freezer /tmp/history)" = 18 ]
store_reading
ok 'upgrades over a 0.3.0 data folder, which it copies first; a stopped service stays stopped'

before=$(pid)
mount -t tmpfs -o size=64k tmpfs /var/backups/lattice
says 'The backup failed' not install_deb
[ "$(pid)" = "$before" ]
says 'ok installed' dpkg -s lattice
LATTICE_SKIP_BACKUP=1 install_deb
umount /var/backups/lattice
ok 'a full disk cancels the upgrade, and the node keeps running'

before=$(pid)
systemctl disable lattice
says 'Lattice is running' install_deb
[ "$(pid)" != "$before" ]
not systemctl is-enabled lattice
eventually has_reading
before=$(pid)
says 'is kept' not lattice restore $upgrades/*.snapshot
[ "$(pid)" = "$before" ]
move_aside upgraded
lattice serve
cp $data/secrets.json /tmp/secrets.json
head -c 2000 site.backup >damaged.backup
says damaged not lattice restore damaged.backup
systemctl is-active lattice
says 'Moved the empty site' lattice restore $upgrades/*.snapshot
cmp $data/set-aside-*/secrets.json /tmp/secrets.json
lattice serve
eventually has_history
ok 'an upgrade backs up and restarts a running node, without enabling it; its snapshot replaces only an empty site'

touch /var/backups/lattice/20200101T000000Z-0.3.0.backup $upgrades/{20200101T000000Z-0.5.0.tar,notes}
# Stands in for a release without snapshots.
sed -i '2i [ "$1" != backup ] || exit 2' /usr/bin/lattice
says Copied install_deb
systemctl is-active lattice
[ "$(ls -d $upgrades/2* | wc -l)" = 3 ]
ls /var/backups/lattice/2020* $upgrades/{notes,*.snapshot}
ok 'copies the folder of an older release, and deletes only its own old backups'

apt-get remove --yes lattice
not systemctl is-active lattice
find $data /var/backups/lattice -type f -exec md5sum {} + >/tmp/sums
apt-get purge --yes lattice
[ ! -e /usr/lib/lattice ]
md5sum --quiet -c /tmp/sums
says 'Lattice is running' install_deb
systemctl is-enabled lattice
eventually has_history
has_reading
ok 'remove and purge keep the data, and a new install finds it'

move_aside restored
not lattice serve --join nonsense
not systemctl is-active lattice
lattice serve
cp $data/secrets.json /tmp/secrets.json
says TOKEN_INVALID not lattice serve --join nonsense
systemctl is-active lattice
cmp $data/secrets.json /tmp/secrets.json
lattice serve --data /tmp/other --port-base 4100 &
eventually lattice status --data /tmp/other
says 'running as node-2' lattice serve --join "$(lattice token create --data /tmp/other --json | grep -oP '"token": ?"\K[^"]+')"
eventually lattice status
ok 'joins a site in place of an empty one, which a bad token leaves running'

move_aside joined
lattice serve
before=$(pid)
eventually restore_in_console $data /mnt/usb/lattice "$recovery_key"
eventually has_reading
[ "$(pid)" = "$before" ]
ok 'restores from the console within its sandbox, and runs the restored site'
