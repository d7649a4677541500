# The line of `device add --kind pi`, under systemd. The container is both the site and the Pi.
. /check/common.sh || exit
new_line() { lattice device add cellar --kind pi "$@" | grep ^curl; }
paste_line() { sudo -u owner bash -o pipefail -c "$1"; }
is_untouched() { [ -z "$(ls /opt)" ] && [ ! -e /etc/lattice ] && not systemctl cat lattice-shim; }
shim_status() { systemctl show --value -p StatusText lattice-shim; }
submit() {
  sudo -u owner /opt/lattice/current/node -e \
    'net.connect("/run/lattice/readings.sock").end(process.argv[1] + "\n").pipe(process.stdout)' "$1"
}
stored() { says "$1" lattice data export --device cellar; }
useradd -m owner
echo 'owner ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/owner
mkdir -p /boot/firmware
echo arm_64bit=1 >/boot/firmware/config.txt

install_deb
eventually lattice status
says 'runs a Lattice site' not paste_line "$(new_line)"
is_untouched
ok "leaves the folder of this machine's own site alone"

systemctl disable --now lattice
rm -r $data
userdel lattice
lattice() { command lattice "$@" --data /srv/site; }
lattice serve &
eventually lattice status
line=$(new_line)
says 'does not match pinned' not paste_line "$(sed -E "s,sha256//[^=]*=,sha256//$(head -c 32 /dev/zero | base64)," <<<"$line")"
is_untouched
used=$(new_line)
says shim.yaml bash -c "${used% |*} --json '{\"bootConfig\":\"\"}'"
says 'already used' not paste_line "$used"
is_untouched
ok 'a wrong key and a used token install nothing'

line=$(new_line)
says 'connected to the site' paste_line "$line"
systemctl is-enabled lattice-shim lattice-status.timer
[ "$(stat -c '%a %G' /etc/lattice/shim.yaml) $(ls /opt)" = '640 lattice lattice' ]
submit level=11.125
eventually stored '11\.125'
says 'already used' not paste_line "$line"
ok 'the pasted line installs the shim, which delivers a reading'

lattice device lock-out cellar
eventually says AUTH_FAILED shim_status
submit level=22.375
not stored '22\.375'
says 'sudo reboot' paste_line "$(new_line --sensors ds18b20)"
grep -x dtoverlay=w1-gpio /boot/firmware/config.txt
eventually stored '22\.375'
ok 'a new line enables a sensor, and keeps the buffer'
