#!/bin/sh
# Usage: status.sh BOOT_PARTITION
# Writes lattice-status.txt, so that any computer can read from the card why a headless node has not joined its mesh.
set -u
file=$1/lattice-status.txt
status=$(systemctl show --value --property StatusText lattice-shim.service)
units=

if systemctl --quiet is-failed lattice-install.service; then
  summary='The installation failed. It is retried at every boot; if a checksum is wrong, flash the card again.'
  units='-u lattice-install.service'
elif [ -f "$1/lattice/install.sh" ]; then
  summary='The installation has not finished. Leave the Pi on for a few minutes.'
  units='-u lattice-install.service'
elif ! systemctl --quiet is-active lattice-shim.service; then
  summary='The shim is not running.'
  units='-u lattice-shim.service'
else
  case $status in
    Connected*) summary='Connected to a broker.' ;;
    'Waiting for approval'*) summary='The Pi waits for approval. See lattice device waiting, or Devices in the console.' ;;
    ENROLMENT_REFUSED*) summary='The site refused to enrol this Pi; see the Shim line below.' ;;
    CERTIFICATE_INVALID*expired*) summary="The broker's certificate has expired, or the Pi's clock is ahead." ;;
    CERTIFICATE_INVALID*'not valid yet'*) summary="The Pi's clock is behind the start date of the broker's certificate. Give it an NTP server." ;;
    CERTIFICATE_INVALID*'wrong CA'*) summary="The CA on this card did not sign the broker's certificate. Check the broker address, or run lattice flash --reprovision on this card." ;;
    CERTIFICATE_INVALID*) summary='The TLS handshake failed because of a certificate; see the Shim line below.' ;;
    AUTH_FAILED*certificate*) summary='The broker rejected the client certificate: it has expired or was revoked. Run lattice device rotate --certificate.' ;;
    AUTH_FAILED*) summary='The broker rejected the device password. Run lattice flash --reprovision on this card.' ;;
    '') summary='The shim is running, but has not reported its connection state.' ;;
    *)
      if [ -n "$(ip -o address show scope global)" ]; then
        summary='No broker is reachable. Check its address, the firewall, and that the mesh was started with --listen.'
      else
        summary='The Pi has no network address. Check the cable, or the Wi-Fi name, passphrase and country. A network that allows only WPA3 needs lattice flash --wifi-wpa3, and a Pi whose radio supports it.'
        units='-u NetworkManager.service -u wpa_supplicant.service -u systemd-networkd.service'
      fi
      ;;
  esac
fi

# FAT has no journal, so write only when the summary changes.
[ "$summary" != "$(head -n 1 "$file" 2>/dev/null)" ] || exit 0
{
  printf '%s\n\n' "$summary"
  printf 'Host: %s\nSince: %s (by its own clock)\nShim: %s\n\n' "$(uname -n)" "$(date -u)" "${status:-no status}"
  ip -brief address
  if [ -n "$units" ]; then
    echo
    # Unquoted, because it is a list of arguments.
    journalctl --boot --no-pager --output cat --lines 30 $units
  fi
} 2>&1 | sed -E 's|://[^/ ]*@|://|g; s/((password|siteKey|token):).*/\1 (hidden)/' >"$file.new"
mv "$file.new" "$file"
sync -f "$file"
