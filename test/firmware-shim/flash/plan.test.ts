import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { findFirstBoot } from '../../../firmware-shim/flash/plan/first-boot.ts';
import { FIRST_BOOTS, type FirstBoot } from '../../../firmware-shim/flash/plan/first-boots.ts';
import type { NodeIdentity } from '../../../firmware-shim/flash/plan/identity.ts';
import { planFiles } from '../../../firmware-shim/flash/plan/plan.ts';
import { configText, overlaysOf } from '../../../firmware-shim/flash/plan/sensors.ts';
import { pskOf } from '../../../firmware-shim/flash/plan/wifi.ts';
import { shimConfigSchema } from '../../../firmware-shim/index.ts';
import { ARE_PEERS_REQUIRED } from '../../support/peers.ts';
import { BOOT_FILES } from './pi-image.ts';

/** Everything that has to be quoted somewhere. */
const SSID = `Bob's "Wi-Fi" \\ #1: $HOME`;
const PSK = 'f42c6fc52df0ebef9ebb4b90b38a5f902e83fe1b135a70e23aed762e9710a12e';
const KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIexample ann@ann's";
const identity: NodeIdentity = {
  node: 'kitchen',
  site: 'home',
  instance: 'lattice-kitchen-0123456789ab',
  brokers: ['mqtt://10.0.0.2:1883'],
  password: '1797560949.iDXYRXQkLQCeiFBfJb-JD5WBaCOTtjk1',
  ca: undefined,
  wifi: { ssid: SSID, psk: PSK, country: 'DE' },
  user: 'ann',
  sshKeys: [KEY],
  releaseKeys: ['ab'.repeat(32)],
};

function plan(form: FirstBoot, changes: Partial<NodeIdentity> = {}, before: Record<string, string> = BOOT_FILES[form]) {
  const input = { payload: { 'node.gz': Buffer.from('node') }, overlays: overlaysOf(['bme280@0x77', 'ds18b20']) };
  const { files, firstBoot } = planFiles({
    ...input,
    identity: { ...identity, ...changes },
    read: (path) => before[path],
  });
  const texts = Object.fromEntries(files.map(({ path, content }) => [path, Buffer.from(content).toString('utf8')]));
  return { firstBoot, texts, secrets: files.filter(({ isSecret }) => isSecret).map(({ path }) => path) };
}

describe.each(FIRST_BOOTS)('an image that is set up by %s', (form) => {
  it('is known by its contents, and keeps one line in cmdline.txt however often it is written', () => {
    const { firstBoot, texts } = plan(form);
    expect(firstBoot).toBe(form);
    expect(texts['cmdline.txt']).toMatch(/^console=serial0,115200 [^\n]+\n$/);
    expect(texts['cmdline.txt']).toContain('root=PARTUUID=4e639091-02');
    const again = plan(form, {}, { ...BOOT_FILES[form], ...texts }).texts;
    expect(again['cmdline.txt']).toBe(texts['cmdline.txt']);
    expect(again['config.txt']).toBe(texts['config.txt']);
  });

  it('gets a configuration that the shim takes, and names each file with a secret', () => {
    const { texts, secrets } = plan(form);
    const config = shimConfigSchema.parse(parse(texts['lattice/shim.yaml'] as string));
    expect(config).toMatchObject({ device: 'kitchen', username: 'kitchen', password: identity.password });
    for (const [path, text] of Object.entries(texts)) {
      expect(secrets.includes(path), path).toBe(text.includes(PSK) || text.includes(identity.password));
    }
  });

  it('gets no user, no key and no network where none is given', () => {
    const { texts, secrets } = plan(form, { sshKeys: [], wifi: undefined });
    expect(JSON.stringify(texts)).not.toMatch(/authorized_keys|enable_ssh|userconf|wlan|wifi/);
    expect(secrets).toEqual(['lattice/shim.yaml']);
  });
});

it('what cloud-init reads is YAML with the names as they are', () => {
  const { texts } = plan('cloud-init');
  const userData = parse(texts['user-data'] as string);
  expect(texts['user-data']).toMatch(/^#cloud-config\n/);
  expect(userData).toMatchObject({ hostname: 'kitchen', ssh_pwauth: false });
  expect(userData.users).toMatchObject([{ name: 'ann', lock_passwd: true, ssh_authorized_keys: [KEY] }]);
  expect(parse(texts['meta-data'] as string)['instance-id']).toBe(identity.instance);
  expect(texts['cmdline.txt']).toContain(` ds=nocloud;i=${identity.instance}\n`);
  const { wlan0 } = parse(texts['network-config'] as string).network.wifis;
  expect(wlan0).toMatchObject({ 'regulatory-domain': 'DE', 'access-points': { [SSID]: { password: PSK } } });
});

// Not among the peers that are installed by themselves: it would take a machine over at its next start.
const hasCloudInit = spawnSync('cloud-init', ['--version']).status === 0;
it.skipIf(!hasCloudInit)("cloud-init's own check takes it (needs cloud-init)", () => {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-cloud-'));
  writeFileSync(join(folder, 'user-data'), plan('cloud-init').texts['user-data'] as string);
  const args = ['schema', '--config-file', join(folder, 'user-data')];
  const { stdout, stderr, status } = spawnSync('cloud-init', args, { encoding: 'utf8' });
  rmSync(folder, { recursive: true });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout).toContain('Valid');
});

it('firstrun.sh hands the words over as they are', () => {
  const { texts } = plan('firstrun');
  const script = (texts['firstrun.sh'] as string)
    .replaceAll('/usr/lib/raspberrypi-sys-mods/imager_custom', 'told')
    .replaceAll('/usr/lib/userconf-pi/userconf', 'told userconf')
    .replace(/^ {2}(sh|sed) .*$/gm, '');
  const told = spawnSync('sh', ['-c', `told() { printf '<%s>' "$@"; echo; }\n${script}`], { encoding: 'utf8' });
  expect(told.stderr).toBe('');
  expect(told.stdout.split('\n')).toEqual([
    '<set_hostname><kitchen>',
    `<enable_ssh><-k><${KEY}>`,
    '<userconf><ann><>',
    `<set_wlan><${SSID}><${PSK}><DE>`,
    '',
  ]);
  expect(texts['cmdline.txt']).toContain(' systemd.run=/boot/firstrun.sh systemd.run_success_action=reboot ');
});

it('rpi-preseed.toml is TOML with the names as they are', ({ skip }) => {
  skip(
    !ARE_PEERS_REQUIRED && spawnSync('python3', ['-c', 'import tomllib']).status !== 0,
    'needs Python 3.11 or newer',
  );
  const { texts } = plan('rpi-preseed');
  const toml = texts['rpi-preseed.toml'] as string;
  const program = 'import json,sys,tomllib; print(json.dumps(tomllib.loads(sys.stdin.read())))';
  const parsed = spawnSync('python3', ['-c', program], { input: toml, encoding: 'utf8' });
  expect(parsed.stderr).toBe('');
  expect(JSON.parse(parsed.stdout)).toMatchObject({
    config_version: '1.0',
    system: { hostname: 'kitchen' },
    ssh: { enabled: true, password_authentication: false, authorized_keys: [KEY] },
    wlan: { ssid: SSID, password: PSK, password_encrypted: true, country: 'DE' },
    runcmd: { early: ['sh /boot/firmware/lattice/install.sh register'] },
  });
});

it('an image that tells nothing, and what is no image of a Pi, are refused with what to do', () => {
  const of = (files: Record<string, string>) => () => findFirstBoot((path) => files[path]);
  expect(of({ 'cmdline.txt': 'root=/dev/mmcblk0p2' })).toThrow('--init (cloud-init, firstrun, rpi-preseed)');
  expect(of({})).toThrow('no cmdline.txt');
});

it('sensors become overlays for all models, below what is there', () => {
  expect(overlaysOf(['bme280@0x77', 'sht3x', 'dht22', 'dht11'])).toEqual([
    'dtparam=i2c_arm=on',
    'dtoverlay=i2c-sensor,bme280,addr=0x77',
    'dtoverlay=i2c-sensor,sht3x',
    'dtoverlay=dht11',
  ]);
  expect(() => overlaysOf(['bme281'])).toThrow('bme280, bme680');
  const before = '[cm5]\r\ndtoverlay=dwc2\r\n';
  const after = configText(before, ['dtoverlay=w1-gpio']);
  expect(after).toBe('[cm5]\ndtoverlay=dwc2\n\n# lattice: sensors\n[all]\ndtoverlay=w1-gpio\n# lattice: end\n');
  expect(configText(after, [])).toBe('[cm5]\ndtoverlay=dwc2\n');
});

it('the key of a Wi-Fi is that of IEEE 802.11i, H.4', () => {
  expect(pskOf('IEEE', 'password')).toBe(PSK);
  expect(pskOf('any', PSK.toUpperCase())).toBe(PSK);
  expect(() => pskOf('any', 'short')).toThrow('8 to 63');
});
