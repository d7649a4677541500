import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gunzipSync, gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { restore } from '../../../../cli/offline/restore/restore.ts';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { HUB_KEYS } from '../../../../core/operations/hub.ts';
import { loadSecrets, RESTORE_FOLDER } from '../../../../core/site/local-mesh/index.ts';
import { readSeed } from '../../../../gateway/cluster/bootstrap/seed.ts';
import { type BackupRecord, readArchive, writeArchive } from '../../../../server/backup/archive.ts';
import { cases } from '../../../support/tier.ts';

const RECORDS: BackupRecord[] = [
  { type: 'file', name: 'settings.yaml', data: 'e30=' },
  { type: 'database', name: 'db', policies: [{ name: 'autogen', durationS: 0, isDefault: true }] },
  { type: 'points', database: 'db', text: 'not line\u2028protocol' },
];
let folder: string;
let file: string;
let intact: Buffer;

const attempt = (more = {}) =>
  restore(file, { data: join(folder, 'data'), dryRun: false, singleNode: false, json: true, ...more }).catch(codeOf);
const edited = (from: string | RegExp, to: string): Buffer => gzipSync(gunzipSync(intact).toString().replace(from, to));

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-restore-'));
  file = join(folder, 'backup');
  await writeArchive(file, Readable.from(RECORDS));
  intact = readFileSync(file);
});
afterEach(() => rmSync(folder, { recursive: true }));

it.each<[string, () => Buffer | string, string]>([
  ['an empty file', () => '', 'BACKUP_DAMAGED'],
  ['another kind of file', () => gzipSync('hello'), 'BACKUP_DAMAGED'],
  ['a truncated file', () => intact.subarray(0, -1), 'BACKUP_DAMAGED'],
  ['an edited record', () => edited('e30=', 'e31='), 'BACKUP_DAMAGED'],
  ['a missing checksum', () => edited(/\{"sha256.*\n/, ''), 'BACKUP_DAMAGED'],
  ['a later version', () => edited('"version":3', '"version":4'), 'FORMAT_UNSUPPORTED'],
])('refuses %s and creates nothing', async (_name, content, code) => {
  writeFileSync(file, content());
  expect(await attempt()).toBe(code);
  expect(readdirSync(folder)).toEqual(['backup']);
});

it('refuses a file name outside the known set', async () => {
  await writeArchive(file, Readable.from([{ type: 'file', name: '../stray', data: '' }]));
  expect(await attempt()).toBe('BACKUP_DAMAGED');
});

it('never returns altered records after a bit flip', async () => {
  const read = () => Readable.from(readArchive(file)).toArray().catch(codeOf);
  expect(await read()).toEqual(RECORDS);
  const property = fc.property(fc.nat(intact.length - 1), fc.nat(7), async (at, bit) => {
    writeFileSync(
      file,
      intact.map((byte, index) => (index === at ? byte ^ (1 << bit) : byte)),
    );
    expect(['BACKUP_DAMAGED', RECORDS]).toContainEqual(await read());
  });
  await fc.assert(property, { seed: 1, numRuns: cases(200) });
});

it('leaves the folder empty when the store rejects points', async () => {
  expect(await attempt()).toBe('BACKUP_FAILED');
  expect(readdirSync(join(folder, 'data'))).toEqual([]);
});

it('keeps the previous backup when the source fails', async () => {
  async function* failing(): AsyncGenerator<BackupRecord> {
    yield* RECORDS;
    throw new Error('connection lost');
  }
  await expect(writeArchive(file, failing())).rejects.toThrow('connection lost');
  expect(readdirSync(folder)).toEqual(['backup']);
  expect(readFileSync(file)).toEqual(intact);
});

it('starts no site in a folder with an interrupted restore', async () => {
  mkdirSync(join(folder, RESTORE_FOLDER));
  await expect(loadSecrets(folder)).rejects.toMatchObject({ code: 'REFUSED_FOR_SAFETY' });
});

it('makes the operator decide which sites a hub still admits', async () => {
  await loadSecrets(folder);
  const secrets = { type: 'file', name: 'secrets.json', data: readFileSync(join(folder, 'secrets.json'), 'base64') };
  const entry = (key: string, value: string) => ({
    type: 'key',
    key,
    value,
    createRevision: 1,
    modRevision: 1,
    version: 1,
  });
  const sites = ['shop', 'barn'].map((name) =>
    entry(HUB_KEYS.members + name, JSON.stringify({ name, state: 'connected' })),
  );
  await writeArchive(file, Readable.from([secrets, ...sites, entry(HUB_KEYS.uplink, 'credential')]));
  expect(await attempt()).toBe('REFUSED_FOR_SAFETY');
  expect(await attempt({ revokeSite: ['shpo'] })).toBe('USAGE');
  const restored = async (name: string, choices: object) => {
    expect(await attempt({ data: join(folder, name), ...choices })).toBe(0);
    return String(readSeed(join(folder, name, 'gateway-1'))).match(/connected|revoked|credential/g);
  };
  expect(await restored('all', { keepSites: true })).toEqual(['connected', 'connected', 'credential']);
  expect(await restored('some', { revokeSite: ['shop'], disconnectHub: true })).toEqual(['revoked', 'connected']);
});
