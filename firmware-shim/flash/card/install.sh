#!/bin/sh
# Installs the Lattice shim on a Raspberry Pi from this script's folder, offline.
#
#   install.sh register   at first boot: enables a service that runs the installation until it succeeds
#   install.sh run        installs, starts the shim, and removes the secrets from the boot partition
#   install.sh join BOOT_PARTITION restart|try-restart   installs on a running system, for join.sh
#   install.sh identity   prints SITE/DEVICE of the installed shim, if there is one
#
# LATTICE_ROOT replaces / in tests.
set -eu
root=${LATTICE_ROOT-}
card=$(cd -- "$(dirname -- "$0")" && pwd)
boot=$(dirname -- "$card")
units=$root/etc/systemd/system

install_status() {
  mkdir -p "$units" "$root/opt/lattice"
  install -m 644 "$card/status.sh" "$root/opt/lattice/status.sh"
  install -m 644 "$card/lattice-status.timer" "$units/lattice-status.timer"
  sed "s|@BOOT@|$boot|g" "$card/lattice-status.service" >"$units/lattice-status.service"
}

register() {
  # The status report comes first, so that it covers a failed installation.
  install_status
  sed "s|@CARD@|$card|g" "$card/lattice-install.service" >"$units/lattice-install.service"
  systemctl daemon-reload
  systemctl enable lattice-install.service lattice-status.timer
  # Does not block the first boot. If the system reboots first, the service runs on the next boot.
  systemctl start --no-block lattice-install.service lattice-status.timer || true
}

# Raspberry Pi OS ships with the radio off, both in rfkill and in NetworkManager, until a country is set.
enable_wifi() {
  grep -qs 'cfg80211\.ieee80211_regdom=' "$boot/cmdline.txt" || return 0
  rfkill unblock wifi || true
  nmcli radio wifi on || true
}

# Overwrites a file in place before removing it, so that its blocks cannot be recovered.
scrub() {
  [ -f "$1" ] || return 0
  head -c "$(wc -c <"$1")" /dev/zero | dd of="$1" conv=notrunc,fsync 2>/dev/null
  rm -f "$1"
}

is_fleet() { grep -qs '^enrolment:' "$1"; }
setting() { sed -n "s/^$1: *//p" "$2" | tr -d "\"'"; }

# The shim can write this file, so root neither opens it nor takes more than letters and digits from it.
enrolled_serial() {
  runuser -u lattice -- timeout 5 head -c 1000 "$root/var/lib/lattice/enrolment.json" 2>/dev/null |
    LC_ALL=C sed -n '1s/.*"serial":"\([0-9a-z]*\)".*/\1/p' | tr -cd 0-9a-z
}

# Prints SITE/DEVICE of a configuration file. That of a fleet names no device, and stands for the one that this Pi enrolled as.
identity_in() {
  [ -f "$1" ] || return 0
  if is_fleet "$1"; then device=pi-$(enrolled_serial); else device=$(setting device "$1"); fi
  printf '%s/%s\n' "$(setting site "$1")" "$device"
}

is_new_identity() {
  [ "$(identity_in "$root/etc/lattice/shim.yaml")" != "$(identity_in "$card/shim.yaml")" ]
}

# Turns on the hardware watchdog, unless the system has a setting for it. The file sorts first, so that a later setting wins too.
install_watchdog() {
  folder=$root/etc/systemd/system.conf.d
  rm -f "$folder/lattice-watchdog.conf" "$folder/00-lattice-watchdog.conf"
  if ! grep -qs '^ *RuntimeWatchdogSec *=' "$root/etc/systemd/system.conf" "$folder"/*.conf "$root"/usr/lib/systemd/system.conf.d/*.conf; then
    mkdir -p "$folder"
    install -m 644 "$card/lattice-watchdog.conf" "$folder/00-lattice-watchdog.conf"
  fi
  systemctl daemon-reexec
}

# Adds the keys of `flash --ssh-key` to the first user of a system that has booted before, whose name and password stay.
add_ssh_keys() {
  account=$(getent passwd 1000) || return 0
  [ -f "$card/authorized_keys" ] || return 0
  user=${account%%:*}
  # Raspberry Pi OS gives its first user no shell until someone sets that user up.
  case $account in */nologin) usermod -s /bin/bash "$user" ;; esac
  # Runs as that user, since root must not follow links in a home folder.
  runuser -u "$user" -- sh -ec 'umask 077; mkdir -p "$1"; cd "$1"
    while read -r key; do grep -qsxF -- "$key" authorized_keys || printf "\n%s\n" "$key" >>authorized_keys; done' \
    sh "$root$(echo "$account" | cut -d: -f6)/.ssh" <"$card/authorized_keys" || return 0
  systemctl enable --now --no-block ssh || true
}

# Gives each Pi of a fleet its own host name.
name_host() {
  serial=$(cat "$root/proc/device-tree/serial-number" 2>/dev/null | tr A-Z a-z | tr -cd 0-9a-z)
  is_fleet "$card/shim.yaml" && [ -n "$serial" ] && hostnamectl set-hostname "pi-$serial" || return 0
  grep -qsw "pi-$serial" "$root/etc/hosts" || printf '\n127.0.1.1 %s\n' "pi-$serial" >>"$root/etc/hosts"
  systemctl try-restart --no-block avahi-daemon.service || true
}

install_shim() {
  if [ -e "$root/var/lib/lattice/secrets.json" ] && is_new_identity; then
    echo '/var/lib/lattice holds a site, so a new device cannot use it. Nothing was installed.' >&2
    exit 1
  fi
  (cd "$card" && sha256sum --check --quiet SHA256SUMS)
  release=$(cat "$card/release")
  new=$root/opt/lattice/$release
  mkdir -p "$new" "$root/etc/lattice" "$units"
  # On a reprovisioned card, the same release may already be running.
  gzip -dc "$card/node.gz" >"$new/node.new"
  chmod 755 "$new/node.new"
  mv "$new/node.new" "$new/node"
  gzip -dc "$card/shim.mjs.gz" >"$new/shim.mjs.new"
  mv "$new/shim.mjs.new" "$new/shim.mjs"
  sync
  ln -sfn "$release" "$root/opt/lattice/current"
  # Earlier OTA releases must not override the flashed one.
  rm -rf "$root/var/lib/lattice/releases"

  getent group lattice >/dev/null || groupadd --system lattice
  getent passwd lattice >/dev/null ||
    useradd --system --gid lattice --home-dir /var/lib/lattice --shell /usr/sbin/nologin lattice
  # Another identity's buffered readings would be published as this device's.
  if [ -f "$root/etc/lattice/shim.yaml" ] && is_new_identity; then
    systemctl stop lattice-shim.service
    rm -rf "$root/var/lib/lattice"
  fi
  config=$root/etc/lattice/shim.yaml
  install -m 640 "$card/shim.yaml" "$config.new"
  # A reprovisioned card keeps its serial ports, commands and Modbus units, unless it was given new ones.
  if [ -f "$config" ] && ! grep -qx '# Inputs' "$config.new"; then sed -n '/^# Inputs$/,$p' "$config" >>"$config.new"; fi
  chgrp lattice "$config.new"
  sync
  mv "$config.new" "$config"
  if [ -f "$card/ca.pem" ]; then install -m 644 "$card/ca.pem" "$root/etc/lattice/ca.pem"; fi
  # The groups that own GPIO lines, serial ports and buses on Raspberry Pi OS. Inputs and programs may arrive later, from the site.
  for group in gpio dialout i2c spi video bluetooth; do
    if getent group "$group" >/dev/null; then usermod -aG "$group" lattice; fi
  done
  # Raspberry Pi OS gives the group gpio the files of GPIO and PWM in /sys, but not those of LEDs, which is how a relay is often bound.
  mkdir -p "$root/etc/udev/rules.d"
  echo 'SUBSYSTEM=="leds", ACTION!="remove", RUN+="/bin/chgrp -R lattice /sys%p", RUN+="/bin/chmod -R g=u /sys%p"' \
    >"$root/etc/udev/rules.d/90-lattice.rules"
  if [ -z "$root" ]; then udevadm control --reload && udevadm trigger --subsystem-match=leds || true; fi
  # Scripts reach the I2C bus through /dev/i2c-1, which needs this module.
  mkdir -p "$root/etc/modules-load.d"
  echo i2c-dev >"$root/etc/modules-load.d/lattice.conf"
  systemctl restart --no-block systemd-modules-load.service || true
  for unit in lattice-shim.service lattice-reboot.path lattice-reboot.service; do
    install -m 644 "$card/$unit" "$units/$unit"
  done
  # Lets the shim ask root for the sensors of the catalogue.
  if [ -f "$boot/config.txt" ]; then
    install -m 644 "$card/lattice-sensors.path" "$units/lattice-sensors.path"
    sed "s|@BOOT@|$boot|g" "$card/lattice-sensors.service" >"$units/lattice-sensors.service"
  fi
  if [ -e "$root/dev/watchdog" ]; then install_watchdog; fi
  # Lets the login user submit readings.
  user=$(getent passwd 1000 | cut -d: -f1)
  if [ -n "$user" ]; then usermod -aG lattice "$user"; fi
  sync
  systemctl daemon-reload
  systemctl enable lattice-shim.service
  systemctl enable --now lattice-reboot.path
  if [ -f "$boot/config.txt" ]; then systemctl enable --now lattice-sensors.path; fi
}

join() {
  install_shim
  if [ -f "$boot/config.txt" ]; then
    install_status
    systemctl enable --now lattice-status.timer
  fi
  systemctl "$1" lattice-shim.service
}

clean_up() {
  # The network is set up by now. The system does not reread these files.
  if [ -f "$boot/rpi-preseed.toml" ]; then
    sed '/^\[wlan\]/,/^$/d' "$boot/rpi-preseed.toml" >"$boot/rpi-preseed.new"
    scrub "$boot/rpi-preseed.toml"
    mv "$boot/rpi-preseed.new" "$boot/rpi-preseed.toml"
  fi
  for file in "$boot/network-config" "$boot/firstrun.sh" "$card/flash.json" "$card/installed"; do scrub "$file"; done
  systemctl disable lattice-install.service
  rm -rf "$units/lattice-install.service" "$card"
  sync
}

run() {
  # shim.yaml is renamed after installation, so a power cut during clean-up repeats only the clean-up.
  if [ -f "$card/shim.yaml" ]; then
    enable_wifi
    add_ssh_keys
    install_shim
    name_host
    systemctl restart --no-block lattice-shim.service
    mv "$card/shim.yaml" "$card/installed"
  fi
  clean_up
}

case ${1-} in
  register) register ;;
  run) run; exit 0 ;;
  join) boot=$2; join "$3" ;;
  identity) identity_in "$root/etc/lattice/shim.yaml" ;;
  *) echo "usage: install.sh register|run|join|identity" >&2; exit 2 ;;
esac
