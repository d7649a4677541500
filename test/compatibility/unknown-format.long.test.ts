import { globSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { brokerConfigSchema, createBroker } from '../../broker/index.ts';
import { systemRandom } from '../../core/base/random/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { meshConfigs, planMesh, readSecrets } from '../../core/site/local-mesh/index.ts';
import { shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { launch } from '../../firmware-shim/updates/index.ts';
import { encodeDelta } from '../../gateway/cluster/crdt/codec/index.ts';
import { startGateway } from '../../gateway/gateway.ts';
import { gatewayConfigSchema } from '../../gateway/index.ts';
import { checkGatewayFormats } from '../../gateway/wiring/formats.ts';
import { storeConfigSchema } from '../../store/config.ts';
import { startStore } from '../../store/service.ts';
import { at, replicaNamed } from '../gateway/cluster/crdt/replicas.ts';
import { freePortBase } from '../support/free-port.ts';
import { checkpointHead, digests, type Edit, headerField, laterJson, patch, record } from './format-edits.ts';
import { extractData } from './releases.ts';

const deps = { clock: systemClock, random: systemRandom(), log: pino({ level: 'silent' }) };
const portBase = await freePortBase();
let dataDir: string;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'lattice-format-'));
  extractData('0.1.0', dataDir);
});
afterEach(() => rmSync(dataDir, { recursive: true, force: true }));

function configOf(name: string): object {
  if (name === 'shim') return { dataDir: join(dataDir, name), brokers: [`mqtt://127.0.0.1:${portBase}`] };
  const layout = planMesh({ brokers: 2, gateways: 2, devices: 0, demo: false, portBase });
  return meshConfigs(layout, readSecrets(dataDir)!, dataDir).find((one) => one.name === name)!.config;
}

/** Starts and stops the part that owns a folder. */
async function open(name: string): Promise<void> {
  if (name === 'store') return (await startStore(storeConfigSchema.parse(configOf(name)), deps)).stop();
  if (name === 'shim') return (await startShim(shimConfigSchema.parse(configOf(name)), deps)).stop();
  if (name === 'broker-1') return (await createBroker(brokerConfigSchema.parse(configOf(name)), deps)).stop();
  return (await startGateway(gatewayConfigSchema.parse(configOf(name)), deps)).stop();
}

async function expectRefused(start: () => Promise<unknown>, path: string, found: string): Promise<void> {
  const before = digests(dataDir);
  const error = await start().catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'FORMAT_UNSUPPORTED', message: expect.stringContaining(path) });
  expect((error as Error).message).toContain(found);
  expect(digests(dataDir)).toEqual(before);
}

type Case = [path: string, found: string, edit: Edit];

const LOGS = [
  'broker-1/journal',
  'store/log',
  'shim/readings',
  'shim/calls',
  ...['buffer', 'standby', 'dead-letters', 'state/log', 'consensus/log'].map((name) => `gateway-1/${name}`),
];
const JSON_FILES = [
  'gateway-1/accounts.json',
  'store/accounts.json',
  ...['progress.json', 'clock.json', 'shards.json', 'taken-over.json'].map((name) => `gateway-1/${name}`),
  ...['settings.json', 'sensor-names.json', 'under-way.json', 'time-lines', 'releases/state.json'].map(
    (name) => `shim/${name}`,
  ),
];
const COMMAND = '{"command":{"type":"merge"}}';
const storePrefix = (kind: number): number[] => [kind, ...Buffer.alloc(15)];
const laterChunk = patch((bytes) => bytes.writeUInt32LE(9, bytes.length - 12));

const laterSegment: Edit = async (directory) => {
  // Append a record first, because an empty log has no segment file to edit.
  await record('{}')(directory);
  await headerField(8, 28)(globSync(join(directory, '*.log'))[0]!);
};

/** Appends a CRDT delta with the given value type tag. A delta whose only value is null ends in that tag, so replace its last byte. */
function deltaWithTag(tag: number): Edit {
  const state = replicaNamed('a');
  state.write(at('=x'), null);
  return record(encodeDelta(state.since(new Map())).subarray(0, -1), [tag]);
}

const CASES: Case[] = [
  ...LOGS.map((log): Case => [log, '.log has version 9', laterSegment]),
  ...LOGS.map((log): Case => [`${log}/end-mark`, 'magic number', headerField(0, 52)]),
  ...JSON_FILES.map((file): Case => [file, 'version 9', laterJson]),
  ['broker-1/journal/end-mark', 'kind 9', headerField(4, 52)],
  ['broker-1/journal', 'version 8', record([8, 2, 0, 0, 0], '{}')],
  ['broker-1/journal', 'kind "alias"', record([1, 16, 0, 0, 0], '{"kind":"alias"}')],
  ['broker-1/checkpoint', 'version 9', checkpointHead('"version":1', '"version":9')],
  ['broker-1/checkpoint', 'kind "next"', checkpointHead('"head"', '"next"')],
  ['store/log', 'kind 9', record(storePrefix(9), 'm v=1')],
  ['store/log', 'kind "rename"', record(storePrefix(2), '{"type":"rename"}')],
  ['store/chunks/000000000010.chunks', 'version 9', laterChunk],
  // A chunk file that the catalogue does not list, which startup would otherwise delete as an orphan.
  [
    'store/chunks/000000000099.chunks',
    'version 9',
    (path) => {
      renameSync(path.replace('99.chunks', '10.chunks'), path);
      return laterChunk(path);
    },
  ],
  ['store/catalogue.db', 'version 9', patch((bytes) => bytes.writeUInt32BE(9, 60))],
  [
    'store/catalogue.db.copy',
    'version 9',
    patch((bytes) => {
      bytes.writeUInt32BE(9, 60);
      bytes.writeUInt32LE(crc32(bytes.subarray(0, -16)), bytes.length - 12);
    }),
  ],
  ['gateway-1/buffer', 'kind 9', record([9, 0, 0])],
  ['gateway-1/buffer', 'kind "event"', record('{"event":1}')],
  ['gateway-1/standby', 'version 8', record([8], Buffer.alloc(11))],
  ['gateway-1/standby/cursor-open', 'magic number', headerField(0, 16)],
  ['gateway-1/dead-letters', 'kind "moved"', record('{"moved":1}')],
  ['gateway-1/dead-letters', 'kind "event"', record(JSON.stringify({ a: 1, s: '', w: '', r: '{"event":1}' }))],
  ['gateway-1/state/log', 'value of unknown kind', deltaWithTag(99)],
  ['gateway-1/state/log', 'version 8', record([8, 0, 0])],
  [
    'gateway-1/state/checkpoint',
    'version 2',
    patch((bytes) => {
      bytes.writeUInt8(bytes.readUInt8(8) + 1, 8);
      bytes.writeUInt32BE(crc32(bytes.subarray(8, 8 + bytes.readUInt32BE(0))), 4);
    }),
  ],
  // Version, flags, term, vote, commit, number of entries; then type, term, index and length of the entry.
  ['gateway-1/consensus/log', 'version 8', record([8, 0, 1, 1, 1, 0])],
  ['gateway-1/consensus/log', 'flags 2', record([1, 2, 1, 1, 1, 0])],
  ['gateway-1/consensus/log', 'entry of unknown type', record([1, 0, 1, 1, 1, 1], [9, 1, 1, 0])],
  ['gateway-1/consensus/log', 'kind "merge"', record([1, 0, 1, 1, 1, 1], [0, 1, 1, COMMAND.length], COMMAND)],
  ['gateway-1/consensus/snapshot', 'version 2', patch((bytes) => bytes.write('LSN2'))],
  [
    'gateway-1/consensus/snapshot',
    'version 9',
    patch((bytes) => {
      bytes.write('"version":9', bytes.indexOf('"version":1'));
      bytes.writeUInt32BE(crc32(bytes.subarray(8)), 4);
    }),
  ],
  ['shim/readings', 'kind 9', record([9, 0, 0])],
  ['shim/readings', 'kind "batch"', record('{"batch":[]}')],
  ['shim/readings/cursor-publisher', 'magic number', headerField(0, 16)],
  ['shim/calls', 'kind "cancelled"', record('{"cancelled":"a"}')],
];

it.each(CASES)('refuses %s (%s) and changes no file', async (file, found, edit) => {
  const path = join(dataDir, file);
  await edit(path);
  await expectRefused(() => open(file.split('/')[0]!), path, found);
});

it("refuses a later update state before the shim's launcher rewrites it", async () => {
  const path = join(dataDir, 'shim', 'releases', 'state.json');
  await laterJson(path);
  const config = shimConfigSchema.parse({ ...configOf('shim'), siteKey: 'key', updates: {} });
  await expectRefused(() => launch(config, [], deps.log), path, 'version 9');
});

it('leaves corrupt files to recovery', async () => {
  for (const path of Object.keys(digests(join(dataDir, 'gateway-1')))) writeFileSync(path, Buffer.alloc(600, 9));
  await expect(checkGatewayFormats(gatewayConfigSchema.parse(configOf('gateway-1')))).resolves.toBeUndefined();
  // Write an unknown version without fixing the checksum, so that the file counts as damaged rather than as a newer format.
  await patch((bytes) => bytes.write('"version":9', bytes.indexOf('"version":1')))(
    join(dataDir, 'broker-1', 'checkpoint'),
  );
  await expect(open('broker-1')).resolves.toBeUndefined();
});
