# A Pi that the previous release installed is managed from the site, under systemd. The container is both the site and the Pi.
. /check/common.sh || exit
lattice() { command lattice "$@" --data /srv/site; }
serve() {
  command lattice serve --data /srv/site &
  site=$!
  eventually lattice device list
}
stored() { says "$1" lattice data export --device gh-1; }
shows() { says "$1" lattice device show gh-1; }
paste_line() { bash -o pipefail -c "$(lattice device add gh-1 --kind pi | grep ^curl)"; }
mkdir -p /boot/firmware /srv/program/node_modules
echo arm_64bit=1 >/boot/firmware/config.txt

install_deb /check/OLD.deb
systemctl disable --now lattice
rm -r $data
userdel lattice
serve
says 'connected to the site' paste_line
installed=$(cat /opt/lattice/current/shim.mjs /etc/lattice/shim.yaml /etc/systemd/system/lattice-shim.service | sha256sum)

# Submits a numbered reading every 200 ms, and notes each that the shim acknowledges.
cat >/tmp/count.cjs <<'END'
let count = 0;
setInterval(() => {
  const number = ++count;
  require('net').connect('/run/lattice/readings.sock').on('error', () => {})
    .on('data', (answer) => /^ok/.test(answer) && console.log(number)).end(`tick=${number}\n`);
}, 200);
END
cp /opt/lattice/current/node /tmp/node
/tmp/node /tmp/count.cjs >/tmp/acknowledged &
counter=$!

kill $site
wait $site
# Only unpacks the new package, since its scripts would take the shim's folder for a site's.
dpkg-deb --fsys-tarfile /check/lattice.deb | tar -xC / ./usr/lib/lattice
serve
cd /srv/program
cp -r /check/ms node_modules
cat >soil.ts <<'END'
import ms from 'ms';
export const moisture = (): number => ms('12s') / 1000;
END
cat >greenhouse.ts <<'END'
import { writeFileSync } from 'node:fs';
import { defineDevice } from 'lattice-mesh';
import { moisture } from './soil.ts';

export default defineDevice({
  metrics: { moisture: { unit: '%' } },
  settings: { intervalMs: 1000 },
  start: () => ({
    read: () => ({ moisture: moisture() }),
    switches: { valve: (isOn) => (console.log(`the valve is ${isOn}`), writeFileSync('/run/lattice/valve', String(isOn))) },
  }),
});
END
lattice deploy greenhouse.ts --device gh-1
command lattice shim --bundle /tmp/shim.mjs
lattice artifact put shim /tmp/shim.mjs
lattice rollout start shim --device gh-1
eventually says 'shim@1 done' lattice rollout status shim-1
ok "the previous release's Pi takes a program, and the new shim"

lattice deploy greenhouse.ts --device 'gh-*'
lattice automation add water --when 'moisture < 30' --until 'moisture > 40' --device gh-1 --switch gh-1:valve
eventually grep -x true /run/lattice/valve
[ "$(stat -c %U /run/lattice/valve)" = lattice ]
says 'the valve is true' lattice device logs gh-1
ok 'it runs a program with an npm package, which an automation switches'

cp greenhouse.ts working.ts
sed -i 's/moisture: moisture()/moisture: JSON.parse("broken")/' greenhouse.ts
says 'greenhouse\.ts:9' not lattice deploy greenhouse.ts --device gh-1
eventually shows 'moisture +12'
eventually grep -x true /run/lattice/valve
ok 'a broken program is rolled back'

lattice artifact key /tmp/other.pem
says 'not trusted' not lattice deploy working.ts --device gh-1 --key /tmp/other.pem
says 'refused.*not signed' not lattice device set gh-1 --command 'forged=echo 1' --key /tmp/other.pem
lattice shadow set gh-1 setup '{"commands":{"plain":{"run":"echo 1"}}}' || test $? = 1
eventually says 'It is not signed\.' lattice shadow get gh-1 --json
lattice shadow set gh-1 setup null
not shows 'forged|plain'
ok 'a program or configuration without a trusted signature is refused'

printf '#!/usr/bin/env node\nrequire("fs").writeFileSync(".lgd-nfy0", "");\nconsole.log(73.5);\n' >/usr/local/bin/level
chmod 755 /usr/local/bin/level
lattice device set gh-1 --command tank=/usr/local/bin/level
eventually stored '73\.5'
[ "$installed" = "$(cat /opt/lattice/current/shim.mjs /etc/lattice/shim.yaml /etc/systemd/system/lattice-shim.service | sha256sum)" ]
ok 'it takes a new sensor that a script reads'

says 'connected to the site' paste_line
says reboot lattice device set gh-1 --sensors ds18b20
grep -x dtoverlay=w1-gpio /boot/firmware/config.txt
systemctl restart lattice-shim
eventually says 'No response from ds18b20' not lattice status
eventually shows 'moisture +12'
eventually shows 'tank +73\.5'
ok 'after a new line it keeps its program and script, and takes a kernel sensor'

# The manual's example. A tmpfs stands in for an LED's files, since the container has none.
install -d -o lattice /run/bed
echo 21.5 >/run/bed/moisture
mount -t tmpfs -o uid=$(id -u lattice) leds /sys/class
systemctl restart lattice-shim
sed -n '/^\/\/ hardware\.ts$/,/^```$/p' /check/writing-a-device.md | sed '$d' >hardware.ts
cat >greenhouse.ts <<'END'
import { writeFileSync } from 'node:fs';
import { defineDevice } from 'lattice-mesh';
import { open } from './hardware.ts';

export default defineDevice({
  metrics: { moisture: { unit: '%' }, water: { unit: 'L' } },
  settings: { intervalMs: 1000 },
  start: () => (writeFileSync('/sys/class/brightness', '1'), open()),
});
END
lattice deploy greenhouse.ts --device gh-1
eventually grep -x 1 /run/bed/valve
grep -x 1 /sys/class/brightness
eventually shows 'moisture +21\.5'
ok "the manual's hardware example writes its file in /run, and a program can write in /sys"

kill $counter
is_complete() {
  lattice data export --device gh-1 --metric tick --format ndjson | grep -oP '"(value|tick)":\K\d+' | sort -u >/tmp/stored
  not says . comm -23 <(sort /tmp/acknowledged) /tmp/stored
}
[ "$(wc -l </tmp/acknowledged)" -gt 500 ]
eventually is_complete
ok "all $(wc -l </tmp/acknowledged) acknowledged readings are stored"
