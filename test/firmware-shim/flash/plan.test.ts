import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { configLines, configText, overlaysOf } from '../../../core/device/setup/sensors.ts';
import { findFirstBoot } from '../../../firmware-shim/flash/plan/first-boot.ts';
import { FIRST_BOOTS, type FirstBoot } from '../../../firmware-shim/flash/plan/first-boots.ts';
import type { NodeIdentity } from '../../../firmware-shim/flash/plan/identity.ts';
import { planFiles } from '../../../firmware-shim/flash/plan/plan.ts';
import { pskOf } from '../../../firmware-shim/flash/plan/wifi.ts';
import { shimConfigSchema } from '../../../firmware-shim/index.ts';
import { ARE_PEERS_REQUIRED } from '../../support/peers.ts';
import { BOOT_FILES } from './pi-image.ts';

/** Contains every character that needs quoting somewhere. */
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
  it('is detected by its contents, and keeps one line in cmdline.txt however often it is written', () => {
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

  it('joins a WPA3 network with the passphrase', () => {
    const { texts, secrets } = plan(form, { wifi: { ssid: 'Home', psk: ' back\\slash', country: 'DE', isWpa3: true } });
    const expected = {
      'cloud-init': /key-management: "sae"\s+password: " back\\\\slash"/,
      firstrun: /set_wlan 'Home' '\\sback\\\\slash' 'DE'\n.*key-mgmt=sae/,
      'rpi-preseed': /password = "\\\\sback\\\\\\\\slash"\nkey_mgmt = "sae"/,
    };
    expect(Object.keys(texts).filter((path) => expected[form].test(texts[path] as string))).toEqual(secrets.slice(1));
    expect(secrets).toHaveLength(2);
  });

  it('probes for a network only if it is hidden', () => {
    const mark = { 'cloud-init': 'hidden: true', firstrun: "set_wlan -h 'Home'", 'rpi-preseed': 'hidden = true' }[form];
    const wifi = { ssid: 'Home', psk: PSK, country: 'DE' };
    expect(JSON.stringify(plan(form, { wifi: { ...wifi, isHidden: true } }).texts)).toContain(mark);
    expect(JSON.stringify(plan(form, { wifi }).texts)).not.toContain(mark);
  });

  it('gets no user, no key and no network where none is given', () => {
    const { texts, secrets } = plan(form, { sshKeys: [], wifi: undefined });
    expect(JSON.stringify(texts)).not.toMatch(/authorized_keys|enable_ssh|userconf|wlan|wifi/);
    expect(secrets).toEqual(['lattice/shim.yaml']);
  });
});

it('the cloud-init files are YAML with the names unchanged', () => {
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

it('cloud-init starts the installer and SSH before the user-name dialog can block it', () => {
  const userData = parse(plan('cloud-init').texts['user-data'] as string);
  expect(userData).not.toHaveProperty('runcmd');
  expect(userData.bootcmd).toEqual([['sh', '-c', expect.stringMatching(/--no-block ssh; .*install.sh register/)]]);
});

describe('reprovisioning without Wi-Fi or SSH options', () => {
  const omitted = { wifi: undefined, sshKeys: [] };

  it.each([
    ['cloud-init', 'user-data'],
    ['firstrun', 'firstrun.sh'],
  ] as const)('keeps the settings of a %s card that has not booted', (form, file) => {
    const first = plan(form).texts;
    const { texts, secrets } = plan(form, omitted, first);
    expect(texts[file]).toBe(first[file]);
    expect(texts).not.toHaveProperty('network-config');
    expect(secrets.includes(file)).toBe(form === 'firstrun');
    expect(texts['cmdline.txt']?.match(/cfg80211\S+/g)).toEqual(['cfg80211.ieee80211_regdom=DE']);
  });

  it('keeps cloud-init from replacing the installed network', () => {
    const { 'network-config': _scrubbed, ...booted } = plan('cloud-init').texts;
    expect(parse(plan('cloud-init', omitted, booted).texts['network-config'] as string)).toEqual({
      network: { config: 'disabled' },
    });
  });

  it("keeps the network of Imager's card, whose owner deleted network-config after the first boot", () => {
    const networkOf = (commandLine: string) =>
      plan('cloud-init', omitted, {
        'user-data': '',
        'meta-data': '',
        'issue.txt': 'Raspberry Pi',
        'cmdline.txt': commandLine,
      }).texts['network-config'];
    expect(networkOf('rootwait')).toMatch('disabled');
    expect(networkOf('rootwait resize')).toBeUndefined();
  });
});

it.each([
  [['dht22', 'ds18b20'], /both use GPIO 4.*ds18b20@5/],
  [['bme280', 'bmp280'], /both use I2C address 0x76.*bmp280@0x77/],
  [['ads1115', 'lm75@0x48'], /both use I2C address 0x48/],
  [['aht20', 'veml6070'], /Neither has a free alternative/],
  [['sgp30@0x59'], /takes the address 0x58/],
  [['hts221', 'ds18b20'], /both use GPIO 4.*ds18b20@5/],
  [['dht22@2'], /GPIO number from 4 to 27/],
  [['ina219'], /no known overlay.*new_device/],
  [['constructor'], /unknown sensor/],
])('refuses the sensors %j', (sensors, message) => {
  expect(() => overlaysOf(sensors)).toThrow(message);
});

it('--sensors and --overlay each replace only their own lines, and are checked against the image', () => {
  const earlier = [...overlaysOf(['bme280']), 'dtoverlay=disable-bt'];
  const files: Record<string, string> = {
    'config.txt': configText('', earlier),
    'overlays/i2c-sensor.dtbo': 'bme280\0sht3x\0',
  };
  const read = (path: string) => files[path];
  expect(configLines({}, read)).toEqual(earlier);
  expect(configLines({ sensors: ['sht3x'] }, read)).toEqual(earlier.with(1, 'dtoverlay=i2c-sensor,sht3x'));
  expect(configLines({ overlay: ['pwm'] }, read)).toEqual(earlier.with(2, 'dtoverlay=pwm'));
  expect(configLines({ sensors: ['none'] }, read)).toEqual(['dtoverlay=disable-bt']);
  expect(() => configLines({ sensors: ['scd4x'] }, read)).toThrow('no overlay for scd4x');
  expect(() => configLines({ overlay: ['a\nb'] }, read)).toThrow('one line');
});

it.each([
  [`Bob's "Wi-Fi" #1: $HOME`, `Bob's "Wi-Fi" #1: $HOME`],
  ['a\\b', '97;92;98;'],
  [' é', '32;195;169;'],
  ['1;', '49;59;'],
  ['-h', '45;104;'],
])('firstrun.sh passes the SSID %j as %j', (ssid, passed) => {
  const { texts } = plan('firstrun', { wifi: { ssid, psk: PSK, country: 'DE' } });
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
    `<set_wlan><${passed}><${PSK}><DE>`,
    '',
  ]);
  expect(texts['cmdline.txt']).toContain(' systemd.run=/boot/firstrun.sh systemd.run_success_action=reboot ');
});

it('rpi-preseed.toml is TOML with the names unchanged', ({ skip }) => {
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
    wlan: {
      ssid: SSID,
      ssid_hex: Buffer.from(SSID).toString('hex'),
      password: PSK,
      password_encrypted: true,
      country: 'DE',
    },
    runcmd: { early: ['sh /boot/firmware/lattice/install.sh register'] },
  });
});

it('an unidentifiable image and a non-Pi image are refused with advice', () => {
  const of = (files: Record<string, string>) => () => findFirstBoot((path) => files[path]);
  expect(of({ 'cmdline.txt': 'root=/dev/mmcblk0p2' })).toThrow('--init (cloud-init, firstrun, rpi-preseed)');
  expect(of({})).toThrow('no cmdline.txt');
});

it('sensors become overlays for all models, after the existing lines', () => {
  expect(overlaysOf(['bme280@0x77', 'sht3x', 'dht22', 'ds18b20@17', 'ds18b20@GPIO17', 'ads1115@0x49'])).toEqual([
    'dtparam=i2c_arm=on',
    'dtoverlay=i2c-sensor,bme280,addr=0x77',
    'dtoverlay=i2c-sensor,sht3x',
    'dtoverlay=dht11',
    'dtoverlay=w1-gpio,gpiopin=17',
    'dtoverlay=ads1115,cha_enable,addr=0x49',
  ]);
  expect(() => overlaysOf(['bme281'])).toThrow('bme280, bme680');
  const before = '[cm5]\r\ndtoverlay=dwc2\r\n';
  const after = configText(before, ['dtoverlay=w1-gpio']);
  expect(after).toBe('[cm5]\ndtoverlay=dwc2\n\n# lattice: sensors\n[all]\ndtoverlay=w1-gpio\n# lattice: end\n');
  expect(configText(after, [])).toBe('[cm5]\ndtoverlay=dwc2\n');
});

it('the Wi-Fi key matches IEEE 802.11i, H.4', () => {
  expect(pskOf('IEEE', 'password')).toBe(PSK);
  expect(pskOf('any', PSK.toUpperCase())).toBe(PSK);
  expect(() => pskOf('any', 'short')).toThrow('8 to 63');
});

describe.each(['cloud-init', 'firstrun'] as const)('a card that has booted, under %s', (form) => {
  const booted = { 'issue.txt': 'Raspberry Pi reference', 'cmdline.txt': 'console=tty1 rootwait\n' };

  it.each([
    ['new to Lattice', () => BOOT_FILES[form]],
    ['flashed before', () => ({ ...BOOT_FILES[form], ...plan(form, { sshKeys: [] }).texts })],
  ])("keeps the owner's account and its password, if it is %s", (_case, before) => {
    const { texts } = plan(form, {}, { ...before(), ...(form === 'firstrun' && { 'firstrun.sh': '' }), ...booted });
    expect(texts['lattice/authorized_keys']).toBe(`${KEY}\n`);
    const script = texts[form === 'firstrun' ? 'firstrun.sh' : 'user-data'] as string;
    expect(script).not.toMatch(/userconf|enable_ssh|lock_passwd|ssh_pwauth/);
    // Without this key, cloud-init sets up its default user.
    if (form === 'cloud-init') expect(parse(script).users).toEqual([]);
  });
});
