import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { lattice } from '../../support/mesh.ts';
import { describeWithPeers } from '../../support/peers.ts';
import { firstOf } from '../../support/tier.ts';
import { HASH, IMAGER_CARDS, KEY, PSK } from './imager-cards.ts';
import { BOOT_FILES, fatFile, makePiImage } from './pi-image.ts';

const root = mkdtempSync(join(tmpdir(), 'lattice-imager-'));
afterAll(() => rmSync(root, { recursive: true }));

function file(name: string, content: string): string {
  writeFileSync(join(root, name), content, 'latin1');
  return join(root, name);
}

const NEW_KEY = 'ssh-ed25519 AAAAbob $& bob';
const ADD_KEY = ['--ssh-key', file('bob.pub', NEW_KEY)];
const OTHER_WIFI = ['--wifi-ssid', 'Shed', '--wifi-country', 'DE', '--wifi-password-file', file('wifi', 'passphrase')];
const KEPT = `Kept from the card's settings: the user ann, 1 SSH key, the Wi-Fi network "Ann's net".`;
const COMMON = [
  ...['--name', 'kitchen', '--broker', 'mqtt://10.0.0.2:1883', '--data', join(root, 'none'), '--cache', root],
  ...['--site-key-file', file('key', 'a site key of some length')],
  ...['--node-binary', file('node', `${'\x7fELF'.padEnd(18)}\xb7\0`)],
];
const flash = (...args: string[]) => lattice('flash', ...args, ...COMMON);

function mount(files: Record<string, string>) {
  const folder = mkdtempSync(join(root, 'boot fs'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const read = (name: string) => readFileSync(join(folder, name), 'utf8');
  const all = () =>
    readdirSync(folder)
      .filter((name) => !name.startsWith('lattice'))
      .map((name) => read(name).replace(/lattice-kitchen-\w+/, ''))
      .join('\n');
  return { folder, read, all };
}

async function flashed(files: Record<string, string>, ...args: string[]) {
  const card = mount(files);
  const result = await flash(card.folder, ...args);
  expect(result.code, result.stderr).toBe(0);
  return { ...card, ...result };
}

describe.each(firstOf(Object.entries(IMAGER_CARDS)))('a mounted card with %s', (_name, files) => {
  it.each([[[]], [ADD_KEY]])('keeps its settings, however often it is flashed (%#)', async (args) => {
    const { folder, all, stderr } = await flashed(files, '--sensors', 'bme280', ...args);
    expect(stderr).toContain(KEPT);
    expect(stderr).toContain('is ready: ');
    const once = all();
    for (const text of [HASH, KEY, PSK, 'Europe/Oslo', ' register']) expect(once).toContain(text);
    expect(once.includes(NEW_KEY)).toBe(args.length > 0);
    expect(once).not.toMatch(/['"]pi['"]|NOPASSWD|passwordless/);
    for (const again of [args, []]) {
      expect((await flash(folder, ...again)).code).toBe(0);
      expect(all()).toBe(once);
    }
  });

  it('shows no secret and changes nothing in a dry run', async () => {
    const { stdout, all } = await flashed(files, '--dry-run');
    for (const secret of [HASH, PSK]) expect(stdout).not.toContain(secret);
    expect(all()).toBe(mount(files).all());
  });

  it('says that another network replaces its own', async () => {
    const { stdout, stderr, all } = await flashed(files, ...OTHER_WIFI, '--json');
    expect(stderr).toContain(`replaces the card's settings for "Ann's net"`);
    expect(JSON.parse(stdout).cards[0].kept).toEqual({ user: 'ann', sshKeys: ['AAAAann'] });
    expect(all()).toContain('Shed');
    expect(all().includes('dhcp6: true')).toBe(JSON.stringify(files).includes('dhcp6'));
  });

  it('is read alike after Notepad has saved it', async () => {
    const saved = Object.entries(files).map(([name, text]) => [name, `\ufeff${text.replace(/\r?\n/g, '\r\n')}`]);
    expect((await flashed(Object.fromEntries(saved))).stderr).toContain(KEPT);
  });
});

it("runs Imager's script and then the installer, also after the initramfs has cut the script", async () => {
  const { folder, read } = await flashed(IMAGER_CARDS['firstrun.sh'], ...ADD_KEY);
  const script = read('firstrun.sh').replace(/^.*rm.*firstrun\.sh$[\s\S]*/m, '');
  expect(script).not.toContain('/boot');
  writeFileSync(join(folder, 'firstrun.sh'), script.replace(/\/usr\/lib\/\S+/g, 'echo'));
  writeFileSync(join(folder, 'lattice/install.sh'), 'echo "$1"');
  expect(String(execFileSync('sh', [join(folder, 'firstrun.sh')])).split('\n')).toEqual([
    ...['set_hostname old', `enable_ssh -k ${KEY}`, `ann ${HASH}`, `set_wlan -h Ann's net ${PSK} NO`],
    ...['set_timezone Europe/Oslo', 'set_hostname kitchen', `enable_ssh -k ${NEW_KEY}`, 'register', ''],
  ]);
  expect(read('cmdline.txt')).not.toContain('systemd.');
});

it('changes no other value of user-data', async () => {
  const files = IMAGER_CARDS['cloud-init with user'];
  const text = `${files['user-data']}bootcmd: [date]\nempty:\nodd: [0644, yes, 'no', "1", ~, 1.10, "\\xe9\\n"]\n`;
  const { read } = await flashed({ ...files, 'user-data': text }, ...ADD_KEY);
  const before = parse(text, { version: '1.1' });
  expect(read('user-data')).toMatch(/^#cloud-config\n/);
  expect(parse(read('user-data'), { version: '1.1' })).toEqual({
    ...before,
    hostname: 'kitchen',
    manage_etc_hosts: true,
    user: { ...before.user, ssh_authorized_keys: [KEY, NEW_KEY] },
    bootcmd: ['date', ['sh', '-c', expect.stringContaining('register')]],
  });
});

it("opens no login that the card's owner did not choose", async () => {
  const card = (text: string) => ({ ...BOOT_FILES['cloud-init'], 'user-data': text });
  const withoutSsh = card(`user: { name: ann, passwd: "${HASH}" }`);
  expect((await flashed(withoutSsh)).read('user-data')).not.toContain('ssh');
  expect(parse((await flashed(withoutSsh, ...ADD_KEY)).read('user-data')).ssh_pwauth).toBe(false);
  const { read } = await flashed(card('chpasswd: { list: [ubuntu:ubuntu] }\nssh_pwauth: true\n'));
  expect(read('user-data')).not.toMatch(/ubuntu|ssh_pwauth: true/);
});

it.each(Object.entries(BOOT_FILES))('gives keys to the user of userconf.txt under %s', async (_form, files) => {
  const { stderr, all } = await flashed({ ...files, 'userconf.txt': `ann:${HASH}\n` }, ...ADD_KEY);
  expect(stderr).toContain('--ssh-key logs in as ann, not pi.');
  expect(all()).toContain(NEW_KEY);
  expect(all()).not.toMatch(/['"]pi['"]/);
});

it("still starts Imager's script when --init names another mechanism", async () => {
  const { read } = await flashed(IMAGER_CARDS['firstrun.sh beside cloud-init'], '--init', 'cloud-init');
  expect(read('cmdline.txt')).toMatch(/systemd\.run=.*ds=nocloud/);
});

it('says who gets the SSH keys of a card that has booted', async () => {
  const booted = { ...BOOT_FILES['cloud-init'], 'issue.txt': 'Raspberry Pi reference', 'cmdline.txt': 'rootwait\n' };
  for (const user of ['', 'user: { name: ann }\n']) {
    const { stderr } = await flashed({ ...booted, 'user-data': `#cloud-config\n${user}` }, ...ADD_KEY);
    expect(stderr).toContain('--ssh-key logs in as the first user that it already has');
    expect(stderr).not.toMatch(/\bpi\b/);
  }
});

it('says what a card lacks', async () => {
  const said = async (...args: string[]) => (await flashed(BOOT_FILES['cloud-init'], ...args)).stderr;
  expect(await said()).toMatch(/No Wi-Fi: .*\nNo sensors: .*\n.*but without Wi-Fi or sensors:/);
  expect(await said('--serial', '/dev/serial0')).toContain('but without Wi-Fi:');
  expect(await said(...OTHER_WIFI)).toContain('but without sensors:');
});

it.each([
  [{ 'notes.txt': '' }, 'lacks cmdline.txt'],
  [{ ...BOOT_FILES.firstrun, 'kernel7.img': '' }, '32-bit'],
  [{ ...BOOT_FILES.firstrun, 'firstrun.sh': '#!/usr/bin/python3\npass\n' }, 'not a shell script'],
  [{ ...BOOT_FILES['cloud-init'], 'user-data': '#cloud-config\na: "b"c"\n' }, 'invalid YAML in line 2'],
  [{ ...BOOT_FILES['rpi-preseed'], 'cmdline.txt': 'rootwait' }, 'only at first boot'],
])('leaves an unsuitable folder alone (%#)', async (files, message) => {
  const { folder } = mount(files);
  expect((await flash(folder)).stderr).toContain(message);
  expect(readdirSync(folder).sort()).toEqual(Object.keys(files).sort());
});

it('leaves the settings whole if the last write fails', async () => {
  const { folder, all } = mount(IMAGER_CARDS['firstrun.sh']);
  const before = all();
  mkdirSync(join(folder, 'cmdline.txt.new'));
  expect((await flash(folder)).stderr).toContain('Cannot write to');
  rmSync(join(folder, 'cmdline.txt.new'), { recursive: true });
  expect(all()).toBe(before);
  expect(readdirSync(join(folder, 'lattice'))).toEqual([]);
});

describeWithPeers("an image with Imager's settings", ['mcopy', 'fsck.fat', 'sfdisk'], () => {
  it('keeps its user, and says so', async () => {
    const image = await makePiImage(join(root, 'pi.img'), IMAGER_CARDS['cloud-init with user']);
    const card = join(root, 'card.img');
    const { stderr } = await flash(image, card);
    const { user } = parse(String(fatFile(card, 'user-data')));
    expect(user).toMatchObject({ name: 'ann', passwd: HASH, ssh_authorized_keys: [KEY] });
    expect(String(fatFile(card, 'network-config'))).toContain(PSK);
    expect(stderr).toContain(KEPT);
  });
});
