import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { INPUTS_MARK } from '../../../core/device/setup/inputs.ts';
import { sha256 } from '../../../firmware-shim/flash/plan/plan.ts';

const CARD = new URL('../../../firmware-shim/flash/card/', import.meta.url);
let folder: string;
const at = (...parts: string[]): string => join(folder, ...parts);
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-install-'));
  mkdirSync(at('bin'));
  for (const name of ['systemctl', 'groupadd', 'useradd', 'usermod', 'chgrp', 'getent', 'sync']) {
    writeFileSync(at('bin', name), '#!/bin/sh\n', { mode: 0o755 });
  }
  writeFileSync(at('bin/runuser'), '#!/bin/sh\nshift 3; exec "$@"\n', { mode: 0o755 });
  writeFileSync(at('bin/hostnamectl'), `#!/bin/sh\necho "$*" >${at('hostnamectl')}\n`, { mode: 0o755 });
});
afterEach(() => rmSync(folder, { recursive: true }));

const FLEET = '';

/** Runs a card's first-boot installer on a private root. */
function install(device: string, inputs = '', outcome = { status: 0, stderr: '' }): void {
  mkdirSync(at('boot/lattice'), { recursive: true });
  const files: Record<string, string | Uint8Array> = {
    ...Object.fromEntries(readdirSync(CARD).map((name) => [name, readFileSync(new URL(name, CARD))])),
    release: '1\n',
    'node.gz': gzipSync('node'),
    'shim.mjs.gz': gzipSync('shim'),
    'shim.yaml':
      device === FLEET
        ? `site: home\nenrolment:\n  token: ${Math.random()}\n`
        : `device: ${device}\nsite: home\npassword: ${Math.random()}\n${inputs}`,
  };
  const sums = Object.entries(files).map(([name, content]) => `${sha256(Buffer.from(content))}  ${name}\n`);
  for (const [name, content] of Object.entries({ ...files, SHA256SUMS: sums.join('') })) {
    writeFileSync(at('boot/lattice', name), content);
  }
  const env = { ...process.env, PATH: `${at('bin')}:${process.env['PATH']}`, LATTICE_ROOT: at('root') };
  const { status, stderr } = spawnSync('sh', [at('boot/lattice/install.sh'), 'run'], { env, encoding: 'utf8' });
  expect({ status, stderr }).toEqual(outcome);
}

it('buffered readings survive a new password, and are not published as those of another device', () => {
  install('kitchen');
  mkdirSync(at('root/var/lib/lattice/readings'), { recursive: true });
  install('kitchen');
  expect(existsSync(at('root/var/lib/lattice/readings'))).toBe(true);
  install('garden');
  expect(existsSync(at('root/var/lib/lattice/readings'))).toBe(false);
  expect(readFileSync(at('root/etc/lattice/shim.yaml'), 'utf8')).toContain('garden');
});

it('keeps the inputs until a card brings others', () => {
  const config = (): string => readFileSync(at('root/etc/lattice/shim.yaml'), 'utf8');
  const inputs = `${INPUTS_MARK}serial:\n  uno:\n    path: /dev/ttyACM0\n`;
  install('kitchen');
  install('kitchen', inputs);
  install('kitchen');
  expect(config().split(inputs)).toEqual([expect.stringMatching(/^device.*\nsite.*\npassword.*\n$/), '']);
  install('kitchen', INPUTS_MARK);
  expect(config()).not.toContain('serial');
});

it("neither moves into a site's folder nor deletes it", () => {
  const refused = { status: 1, stderr: expect.stringContaining('holds a site') };
  const secrets = at('root/var/lib/lattice/secrets.json');
  mkdirSync(at('root/var/lib/lattice'), { recursive: true });
  writeFileSync(secrets, '');
  install('kitchen', '', refused);
  expect(existsSync(at('root/opt'))).toBe(false);

  // A site that was installed after the shim.
  rmSync(secrets);
  install('kitchen');
  writeFileSync(secrets, '');
  install('garden', '', refused);
  install('kitchen');
  expect(existsSync(secrets)).toBe(true);
});

function write(path: string, text: string): void {
  mkdirSync(dirname(at(path)), { recursive: true });
  writeFileSync(at(path), text);
}
const read = (path: string): string => readFileSync(at(path), 'utf8');

it('lets scripts use serial ports, I²C, SPI and Bluetooth', () => {
  writeFileSync(at('bin/usermod'), `#!/bin/sh\necho "$2" >>${at('groups')}\n`);
  install('kitchen');
  expect(read('groups')).toBe('gpio\ndialout\ni2c\nspi\nvideo\nbluetooth\n');
  expect(read('root/etc/udev/rules.d/90-lattice.rules')).toMatch(/^SUBSYSTEM=="leds".*chgrp -R lattice/);
  expect(read('root/etc/modules-load.d/lattice.conf')).toBe('i2c-dev\n');
  expect(read('root/etc/systemd/system/lattice-shim.service')).toMatch(/^RestrictAddressFamilies=.* AF_BLUETOOTH$/m);
});

it.each([
  ['etc/systemd/system.conf', '#RuntimeWatchdogSec=off', ['00-lattice-watchdog.conf']],
  ['etc/systemd/system.conf', 'RuntimeWatchdogSec=off', []],
  ['usr/lib/systemd/system.conf.d/40-rpi-enable-watchdog.conf', 'RuntimeWatchdogSec=1m', []],
])('sets the watchdog only if the system does not: %s has %s', (path, line, files) => {
  write('root/dev/watchdog', '');
  write('root/etc/systemd/system.conf.d/lattice-watchdog.conf', '[Manager]\nRuntimeWatchdogSec=15s\n');
  write(`root/${path}`, `[Manager]\n${line}\n`);
  install('kitchen');
  install('kitchen');
  expect(readdirSync(at('root/etc/systemd/system.conf.d'))).toEqual(files);
});

it("adds a card's SSH keys to the owner's, once", () => {
  writeFileSync(at('bin/getent'), '#!/bin/sh\necho ann:x:1000:1000::/home/ann:/bin/bash\n');
  writeFileSync(at('bin/runuser'), '#!/bin/sh\n[ "$2" = ann ] && shift 3 && exec "$@"\n', { mode: 0o755 });
  write('root/home/ann/.ssh/authorized_keys', 'ssh-rsa OLD');
  for (let time = 0; time < 2; time++) {
    write('boot/lattice/authorized_keys', "ssh-ed25519 NEW ann's \\n $HOME\n");
    install('kitchen');
  }
  expect(read('root/home/ann/.ssh/authorized_keys')).toBe("ssh-rsa OLD\nssh-ed25519 NEW ann's \\n $HOME\n");
});

it.each([
  ['/usr/sbin/nologin', true],
  ['/usr/bin/zsh', false],
])('gives a first user with the shell %s one for its new SSH keys: %s', (shell, isChanged) => {
  writeFileSync(at('bin/getent'), `#!/bin/sh\necho pi:x:1000:1000::/home/pi:${shell}\n`);
  writeFileSync(at('bin/usermod'), `#!/bin/sh\necho "$*" >>${at('usermod')}\n`);
  write('boot/lattice/authorized_keys', 'ssh-ed25519 NEW\n');
  install('kitchen');
  expect(read('usermod').includes('-s /bin/bash pi')).toBe(isChanged);
});

it("keeps the program and the site's inputs, but no OTA release of the shim", () => {
  const paths = ['app/releases/state.json', 'setup.json', 'releases/state.json'];
  install('kitchen');
  for (const path of paths) write(`root/var/lib/lattice/${path}`, '{}');
  install('kitchen');
  expect(paths.map((path) => existsSync(at('root/var/lib/lattice', path)))).toEqual([true, true, false]);
});

it.each([
  [FLEET, FLEET, true],
  [FLEET, 'pi-a1', true],
  ['pi-a1', FLEET, true],
  [FLEET, 'kitchen', false],
  ['kitchen', FLEET, false],
])(
  'takes a fleet\'s card for the enrolled device: "%s", then "%s", keeps the readings: %s',
  (first, second, isKept) => {
    install(first);
    write('root/var/lib/lattice/enrolment.json', '{"serial":"a1","secret":"s"}');
    write('root/var/lib/lattice/readings/1.log', 'unsent');
    install(second);
    expect(existsSync(at('root/var/lib/lattice/readings'))).toBe(isKept);
  },
);

it("names a fleet's Pi after its serial number, if it has one", () => {
  install(FLEET);
  write('root/proc/device-tree/serial-number', '10000000A3C91F2E\0');
  install('kitchen');
  expect(existsSync(at('hostnamectl'))).toBe(false);
  install(FLEET);
  install(FLEET);
  expect(read('hostnamectl')).toBe('set-hostname pi-10000000a3c91f2e\n');
  expect(read('root/etc/hosts')).toBe('\n127.0.1.1 pi-10000000a3c91f2e\n');
});
