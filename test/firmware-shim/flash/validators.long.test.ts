import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { cloudInitFiles } from '../../../firmware-shim/flash/plan/cloud-init.ts';
import type { NodeIdentity } from '../../../firmware-shim/flash/plan/identity.ts';
import { pskOf } from '../../../firmware-shim/flash/plan/wifi.ts';
import { ARE_PEERS_REQUIRED, describeWithPeers } from '../../support/peers.ts';

const PACKAGES = '/usr/lib/python3/dist-packages';
const MODULES = ['yaml', 'jsonschema', 'requests', 'jinja2', 'configobj', 'jsonpatch.py'] as const;
const SSIDS = [
  ...['no', 'ON', 'null', '~', '<<', '=', '12:30', '0777', '1_000', '1e3', '2026-01-01', '- a', '*a', '!a', ' a '],
  ...[`Bob's "Wi-Fi" \\ #1: $HOME`, '{{ a }}', 'Café 📡', 'a \u2028 b', '\uffff', 'a\u00a0b', '__proto__'],
];
const PASSPHRASES = ['1'.repeat(64), `0b${'1'.repeat(62)}`, `1e${'0'.repeat(62)}`, ` '"$(a)\\ #: `];
const pick = (values: string[], index: number): string => values[index % values.length] as string;
const identities = SSIDS.map(
  (ssid, index): NodeIdentity => ({
    site: 'home',
    instance: 'lattice-1',
    brokers: [],
    password: '',
    releaseKeys: [],
    ca: undefined,
    node: pick(['off', '010', '2026-01-01'], index),
    user: 'yes',
    sshKeys: index % 2 === 0 ? [] : [`ssh-ed25519 AAAA ${ssid}`],
    wifi: { ssid, psk: pskOf(ssid, pick(PASSPHRASES, index)), country: pick(['NO', 'DE'], index) },
  }),
);

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-validators-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Downloads and unpacks cloud-init without installing it, since it would reconfigure this machine at its next boot. */
function unpackCloudInit(): boolean {
  if (process.env['LATTICE_TEST_INSTALL'] === '0') return false;
  const download = 'apt-get download cloud-init';
  const script = `{ ${download} || { apt-get update; ${download}; }; } && dpkg-deb --extract cloud-init_*.deb .`;
  return spawnSync('sh', ['-c', script], { cwd: folder }).status === 0;
}

describeWithPeers(
  "Debian's cloud-init",
  MODULES.map((name) => `${PACKAGES}/${name}` as const),
  () => {
    it('accepts the first-boot files, and reads every string unchanged', ({ skip }) => {
      skip(!unpackCloudInit() && !ARE_PEERS_REQUIRED, 'needs `apt-get download cloud-init`');
      const validate = (cards: object[]): unknown =>
        JSON.parse(
          execFileSync('/usr/bin/python3', [join(import.meta.dirname, 'validate-cloud-init.py')], {
            input: JSON.stringify(cards),
            env: { PYTHONPATH: join(folder, PACKAGES), PYTHONUTF8: '1' },
            encoding: 'utf8',
            stdio: 'pipe',
          }),
        );
      const cards = identities.map((identity) => cloudInitFiles(identity, () => undefined).files);
      expect(validate(cards)).toEqual(
        identities.map(({ node, user, sshKeys, wifi }) => ({
          hostnames: [node, node],
          users: sshKeys.length === 0 ? [] : [[user, sshKeys]],
          country: wifi?.country,
          accessPoints: [[wifi?.ssid, { password: wifi?.psk }]],
        })),
      );
      expect(() => validate([{ ...cards[0], 'user-data': 'hostname: off' }])).toThrow("False is not of type 'string'");
    });
  },
);

describeWithPeers('systemd-analyze', ['systemd-analyze'], () => {
  it('verifies the units without a warning', () => {
    const card = new URL('../../../firmware-shim/flash/card/', import.meta.url);
    const units = readdirSync(card).filter((name) => /\.(service|path|timer)$/.test(name));
    for (const name of units) {
      const text = readFileSync(new URL(name, card), 'utf8')
        .replaceAll('@CARD@', '/boot/firmware/lattice')
        .replaceAll('@BOOT@', '/boot/firmware')
        .replace('/opt/lattice/current/node', process.execPath);
      writeFileSync(join(folder, name), text);
    }
    const args = ['verify', '--man=no', ...units.map((name) => join(folder, name))];
    const { status, stderr } = spawnSync('systemd-analyze', args, { encoding: 'utf8' });
    expect(units).toContain('lattice-shim.service');
    // Look only for warnings about Lattice's units, since systemd-analyze also reports on this machine's own.
    expect(stderr).not.toContain('lattice');
    expect(status, stderr).toBe(0);
  });
});
