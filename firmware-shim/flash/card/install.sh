#!/bin/sh
# Installs the Lattice shim on a Raspberry Pi from the folder that this script lies in, without a network.
#
#   install.sh register   from the system's own first boot: has the rest done by a service, until it has succeeded once
#   install.sh run        installs, starts the shim, and takes the secrets off the partition that any computer can read
#
# LATTICE_ROOT is another root than /, for tests.
set -eu
root=${LATTICE_ROOT-}
card=$(cd -- "$(dirname -- "$0")" && pwd)
boot=$(dirname -- "$card")
units=$root/etc/systemd/system

register() {
  mkdir -p "$units" "$root/opt/lattice"
  # The status report comes first, so that it covers a failed installation.
  install -m 644 "$card/status.sh" "$root/opt/lattice/status.sh"
  install -m 644 "$card/lattice-status.timer" "$units/lattice-status.timer"
  sed "s|@BOOT@|$boot|g" "$card/lattice-status.service" >"$units/lattice-status.service"
  sed "s|@CARD@|$card|g" "$card/lattice-install.service" >"$units/lattice-install.service"
  systemctl daemon-reload
  systemctl enable lattice-install.service lattice-status.timer
  # Does not wait: the first boot goes on. Where the system boots again before it runs, it runs then.
  systemctl start --no-block lattice-install.service lattice-status.timer || true
}

# Raspberry Pi OS ships with the radio off, both in rfkill and in NetworkManager, until a country is set.
enable_wifi() {
  grep -qs 'cfg80211\.ieee80211_regdom=' "$boot/cmdline.txt" || return 0
  rfkill unblock wifi || true
  nmcli radio wifi on || true
}

# Overwrites a file where it lies before it is removed, so that its blocks do not keep it.
scrub() {
  [ -f "$1" ] || return 0
  head -c "$(wc -c <"$1")" /dev/zero | dd of="$1" conv=notrunc,fsync 2>/dev/null
  rm -f "$1"
}

# Which device a configuration is for.
identity_in() {
  grep -E '^(device|site):' "$1"
}

install_shim() {
  (cd "$card" && sha256sum --check --quiet SHA256SUMS)
  release=$(cat "$card/release")
  new=$root/opt/lattice/$release
  mkdir -p "$new" "$root/etc/lattice" "$units"
  # The same release may run already, when a card was given a new identity.
  gzip -dc "$card/node.gz" >"$new/node.new"
  chmod 755 "$new/node.new"
  mv "$new/node.new" "$new/node"
  gzip -dc "$card/shim.mjs.gz" >"$new/shim.mjs.new"
  mv "$new/shim.mjs.new" "$new/shim.mjs"
  sync
  ln -sfn "$release" "$root/opt/lattice/current"
  # What the shim before was updated to is not what this card is for.
  rm -rf "$root/var/lib/lattice/releases"

  getent group lattice >/dev/null || groupadd --system lattice
  getent passwd lattice >/dev/null ||
    useradd --system --gid lattice --home-dir /var/lib/lattice --shell /usr/sbin/nologin lattice
  # What another device has left there would be published as this one's.
  if [ -f "$root/etc/lattice/shim.yaml" ] && [ "$(identity_in "$root/etc/lattice/shim.yaml")" != "$(identity_in "$card/shim.yaml")" ]; then
    systemctl stop lattice-shim.service
    rm -rf "$root/var/lib/lattice"
  fi
  install -m 640 "$card/shim.yaml" "$root/etc/lattice/shim.yaml"
  chgrp lattice "$root/etc/lattice/shim.yaml"
  if [ -f "$card/ca.pem" ]; then install -m 644 "$card/ca.pem" "$root/etc/lattice/ca.pem"; fi
  # On Raspberry Pi OS the lines of GPIO belong to this group.
  if getent group gpio >/dev/null; then usermod -aG gpio lattice; fi
  for unit in lattice-shim.service lattice-reboot.path lattice-reboot.service; do
    install -m 644 "$card/$unit" "$units/$unit"
  done
  if [ -e "$root/dev/watchdog" ]; then
    mkdir -p "$root/etc/systemd/system.conf.d"
    install -m 644 "$card/lattice-watchdog.conf" "$root/etc/systemd/system.conf.d/lattice-watchdog.conf"
    systemctl daemon-reexec
  fi
  # Who uses the machine may hand in readings.
  user=$(getent passwd 1000 | cut -d: -f1)
  if [ -n "$user" ]; then usermod -aG lattice "$user"; fi
  sync
  systemctl daemon-reload
  systemctl enable lattice-shim.service
  systemctl enable --now lattice-reboot.path
  systemctl restart --no-block lattice-shim.service
}

clean_up() {
  # The network is set up by now. What the system has taken over it does not read again.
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
  # It has another name when the power failed during the clean-up: then all else is done.
  if [ -f "$card/shim.yaml" ]; then
    enable_wifi
    install_shim
    mv "$card/shim.yaml" "$card/installed"
  fi
  clean_up
}

case ${1-} in
  register) register ;;
  run) run; exit 0 ;;
  *) echo "usage: install.sh register|run" >&2; exit 2 ;;
esac
