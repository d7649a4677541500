# Installs the shim on a running Pi: assembles a card's folder, and runs its install.sh. pi-installer.ts prepends the variables and
# `unpack`. The token is redeemed only after every check and large download. LATTICE_ROOT replaces / in tests.
set -eu
umask 022
root=${LATTICE_ROOT-}
config=$root/etc/lattice/shim.yaml
boot=$root/boot/firmware
[ -f "$boot/config.txt" ] || boot=$root/boot

fail() { printf '%s Nothing was installed.\n' "$1" >&2; exit 1; }
# Every download is verified by a pin or a checksum, so -k is safe, and the clock may be wrong.
download() { curl -fk --connect-timeout 20 --speed-limit 100 --speed-time 60 "$@"; }

[ -d "$root/run/systemd/system" ] || fail 'This needs Linux with systemd. Paste the line on the Pi.'
# A 32-bit Raspberry Pi OS often has a 64-bit kernel.
case "$(uname -m) $(getconf LONG_BIT)" in
  'aarch64 64') arch=arm64 sha256=$sha256_arm64 ;;
  'x86_64 64') arch=x64 sha256=$sha256_x64 ;;
  *) fail 'This needs 64-bit Raspberry Pi OS, on a Pi 3, Zero 2 W or newer.' ;;
esac
[ "$(id -u)" = 0 ] || fail 'This needs sudo.'
! grep -qsE 'overlayroot=tmpfs|boot=overlay' "$root/proc/cmdline" || fail 'Turn off the overlay file system in raspi-config first.'
[ ! -e "$root/var/lib/lattice/secrets.json" ] ||
  fail 'This machine runs a Lattice site, in the folder that the shim would use. For its own sensors, see: lattice shim --help.'
for overlay in $overlays; do
  [ -w "$boot/config.txt" ] || fail "Sensors need a Raspberry Pi's config.txt, which is missing or read-only."
  sensor=$(echo "$overlay" | sed -n 's/^dtoverlay=i2c-sensor,\([^,]*\).*/\1/p')
  [ -z "$sensor" ] || grep -qs "$sensor" "$boot/overlays/i2c-sensor.dtbo" || fail "This system has no overlay for $sensor; upgrade it."
done
[ "$(df -Pk "$root/opt" | awk 'NR == 2 { print $4 }')" -gt 400000 ] || fail 'This needs 400 MB of free space.'

# Not in /tmp, which may be a small RAM disk, or forbid programs.
work=$(mktemp -d "$root/opt/lattice-install.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
pasted_in=$PWD
cd "$work"
unpack
was=$(sh ./install.sh identity)
[ -z "$was" ] || [ "$was" = "$site/$node" ] || [ "${1-}" = replace ] ||
  fail "This Pi is already $was. To make it $site/$node and delete its unsent readings, add \" -s replace\" to the line."

runs() { chmod 755 node && ./node -e "process.exit(+(parseInt(process.versions.node) < $node_major))" && ./node --check shim.mjs; }
from_site() { download -s --pinnedpubkey "$pins" -o archive "$url/node?arch=$arch" && gzip -dc <archive >node && runs 2>/dev/null; }
name=node-$node_release-linux-$arch
official=${LATTICE_NODE_MIRROR:-https://nodejs.org/dist}/$node_release/$name.tar.gz
extract() { echo "$sha256  archive" | sha256sum --check --quiet && tar -xzOf archive "$name/bin/node" >node && runs; }
from_copy() { cp "$pasted_in/$name.tar.gz" archive 2>/dev/null && extract; }
from_nodejs_org() { download -#L -o archive "$official" && extract; }
from_this_pi() { cp "$root/opt/lattice/current/node" node 2>/dev/null && runs; }
echo 'Downloading Node.js. This can take a few minutes.'
from_site || from_copy || from_nodejs_org || from_this_pi ||
  fail "Neither the site nor nodejs.org gave a Node.js that runs here. Connect the Pi to the Internet, or copy $official into $pasted_in. Then paste the line again."
rm -f archive
echo "$version-$(sha256sum <shim.mjs | cut -c -8)-$(sha256sum <node | cut -c -8)" >release
gzip -1 node shim.mjs
sums=$(sha256sum -- *)
echo "$sums" >SHA256SUMS

# From here on the earlier password is revoked, so a dropped SSH session must not stop the installation.
trap '' HUP
download -sS --pinnedpubkey "$pins" -o settings.sh -H 'Content-Type: application/json' \
  -d "{\"bootConfig\":\"$(base64 -w0 "$boot/config.txt" 2>/dev/null)\"}" "$url" || fail 'The site did not respond. Paste the line again.'
. ./settings.sh
if [ "$was" = "$site/$node" ]; then
  # Replaces only the login, so that the owner's settings, such as GPIO lines, stay.
  login='/^[A-Za-z]/ { isLogin = /^(device|enrolment|brokers|username|password|siteKey|caFile|certFile|keyFile|updates):/ } /^#/ { isLogin = 0 }'
  { awk "$login isLogin" shim.yaml; awk "$login !isLogin && !/^---/" "$config"; } >merged
  mv merged shim.yaml
fi
if [ -f config.txt ]; then
  cp config.txt "$boot/config.new"
  sync
  mv "$boot/config.new" "$boot/config.txt"
  touch "$root/run/lattice-needs-reboot"
fi
# Before that reboot, a built-in thermometer could take the name `temperature` for good, so a new shim does not start yet.
start=restart
[ ! -e "$root/run/lattice-needs-reboot" ] || start=try-restart
sh ./install.sh join "$boot" $start >log 2>&1 || { cat log; echo 'The installation failed. Fix that, and get a new line.'; exit 1; } >&2
[ $start = restart ] || { echo 'Installed. To enable the sensors and start, run: sudo reboot'; exit 0; }
for _ in $(seq 60); do
  status=$(systemctl show --value --property StatusText lattice-shim.service)
  case $status in Connected*) echo 'Installed, and connected to the site.'; exit 0 ;; esac
  sleep 1
done
echo "Installed, but not connected yet. $status See: journalctl -u lattice-shim" >&2
exit 1
