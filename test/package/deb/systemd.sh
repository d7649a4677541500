# The package's life cycle, under systemd.
. /check/common.sh || exit
lattice() { sudo lattice "$@"; }
pid() { systemctl show --value -p MainPID lattice; }
listens_on_lan() { awk '$4 == "0A" { print $2 }' /proc/net/tcp* | grep -v ^0100007F; }
history() { lattice data export --device freezer --from 2000-01-01; }
has_history() { history | cmp - /tmp/history; }
move_aside() { systemctl stop lattice && mv $data "$data.$1"; }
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
lattice backups --schedule daily --folder /mnt/usb/lattice
eventually compgen -G '/mnt/usb/lattice/*.backup'
lattice key rotate
not says . find $data ! -user lattice
ok "sudo commands take relative paths, and leave the service's files readable"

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
tar -df /var/backups/lattice/*-0.3.0.tar -C $data ./secrets.json ./store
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
move_aside upgraded
lattice restore /var/backups/lattice/*.backup
lattice serve
eventually has_history
ok 'an upgrade backs up and restarts a running node, without enabling it; the backup restores'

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
lattice serve --data /tmp/other --port-base 4100 &
eventually lattice status --data /tmp/other
says 'running as node-2' lattice serve --join "$(lattice token create --data /tmp/other --json | grep -oP '"token": ?"\K[^"]+')"
eventually lattice status
ok 'joins a site'
