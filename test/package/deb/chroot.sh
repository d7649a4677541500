# The package where systemd is not running, installed over a 0.3.0 data folder.
. /check/common.sh || exit
mkdir $data
tar -xmf /check/serve.tar.gz -C $data
says 'systemd is not running' install_deb
lattice serve &
eventually lattice status
store_reading
says freezer lattice data export --device freezer --from 2000-01-01
install_deb
says intact lattice restore --dry-run /var/backups/lattice/upgrades/*.snapshot
kill $!
wait $!
not says . find $data ! -user lattice
ok "without systemd, sudo lattice serve runs in the foreground as the service's user"
