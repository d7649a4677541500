# One Pi of fleet.sh: does what a card's first boot does, and shares the shim's status.
sh /boot/firmware/lattice/install.sh register
cp /etc/machine-id "/shared/$1.serial"
while [ -e /shared/boot ] && [ ! -e /shared/ended ]; do
  systemctl show --value -p StatusText lattice-shim >"/shared/$1.status"
  journalctl -qn 30 -u lattice-shim -u lattice-install >"/shared/$1.log"
  if [ -e "/shared/$1.reading" ] && /opt/lattice/current/node -e \
    'net.connect("/run/lattice/readings.sock").end(process.argv[1] + "\n").pipe(process.stdout)' "$(cat "/shared/$1.reading")"; then
    rm "/shared/$1.reading"
  fi
  sleep 1
done
