import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { repairSettings } from '../../../../core/site/local-mesh/mirrors.ts';
import { readSettings } from '../../../../core/site/local-mesh/settings.ts';
import { loadScenario } from '../../../../device-sim/scenario.ts';

const root = mkdtempSync(join(tmpdir(), 'lattice-encodings-'));
afterAll(() => rmSync(root, { recursive: true }));

const settingsOf = (port: number): string => `gateway:\n  unit: °F\n  price: €\n  port: ${port}\n`;
const windows1252 = (text: string): Buffer => Buffer.from(text.replace('€', '\x80'), 'latin1');

describe.each<[string, (text: string) => Buffer]>([
  ['UTF-8 with a byte order mark and CR', (text) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r')}`)],
  ['UTF-16', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ['UTF-16, big-endian', (text) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16()],
])('in %s', (_, encode) => {
  it('settings keep their characters, and their mirror tells an edit from damage', async () => {
    const folder = mkdtempSync(join(root, 'data-'));
    const load = (bytes: Uint8Array): unknown => {
      writeFileSync(join(folder, 'settings.yaml'), bytes);
      return readSettings(folder)['gateway'];
    };
    const [bytes, gateway] = [encode(settingsOf(80)), { unit: '°F', price: '€', port: 80 }];
    expect(load(bytes)).toEqual(gateway);
    await repairSettings(folder, undefined);
    for (const port of [81, 95]) expect(load(encode(settingsOf(port)))).toEqual({ ...gateway, port });
    expect(load(bytes.with(bytes.indexOf('F'), 0xc6))).toEqual(gateway);
  });

  it('a scenario is read', () => {
    const file = join(root, 'scenario.yaml');
    writeFileSync(file, encode('fleets:\n  - kind: csv-replay\n    file: Küche.csv\n'));
    expect(loadScenario(file).fleets).toMatchObject([{ file: 'Küche.csv' }]);
  });
});

it.each<[string, (text: string) => Buffer]>([
  ['Windows-1252', (text) => windows1252(text.replaceAll('\n', '\r\n'))],
  ['mixed encodings', (text) => Buffer.concat([windows1252('# Küche\n'), Buffer.from(text)])],
  ['UTF-16 without a byte order mark', (text) => Buffer.from(text, 'utf16le')],
])('refuses a file in %s, and names the remedy', (_, encode) => {
  const folder = mkdtempSync(join(root, 'data-'));
  writeFileSync(join(folder, 'settings.yaml'), encode(settingsOf(80)));
  expect(() => readSettings(folder)).toThrow('settings.yaml: the text is not UTF-8; save it as UTF-8');
});
