import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, type MockInstance, vi } from 'vitest';
import { callSite } from '../../../cli/clients/gateway-api.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { LABELS } from '../../../gateway/admin/index.ts';
import type { ReadOptions } from '../../../gateway/cluster/coordination/index.ts';
import { type Declaration, revisionOf } from '../../../gateway/collections/index.ts';
import { refsOf } from '../../../gateway/collections/names.ts';
import { COLLECTIONS } from '../../../gateway/features/collections.ts';
import { notesOf } from '../../../gateway/features/notes/feature.ts';
import { Features, type Services } from '../../../gateway/wiring/index.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode, TestSite } from '../../support/in-process/index.ts';
import { firstOf } from '../../support/tier.ts';
import { exampleOf } from './example.ts';

/* Each case gives every listed collection a record about one device, acts as a user would, and checks each collection. */

const folder = mkdtempSync(join(tmpdir(), 'lattice-collections-'));
const each = it.each(COLLECTIONS);
let site: TestSite;
let node: TestNode;
let starts: MockInstance;

const gatewayOf = ({ dataDir }: TestNode) =>
  starts.mock.calls
    .map(([, services]) => services as Services)
    .findLast(({ config }) => config.dataDir.startsWith(dataDir))!;
const collectionOf = (declaration: Declaration) => gatewayOf(node).collections.of(declaration);
const read = async (declaration: Declaration, options?: ReadOptions) =>
  (await collectionOf(declaration).read(options)).records;
const refsIn = (declaration: Declaration, records: Map<string, unknown>) =>
  [...records].flatMap(([id, record]) => refsOf(declaration, record, id));

/** A collection's example records about a device, transformed by `next`. */
function about(declaration: Declaration, device: string, next = (record: unknown) => record, location = 'Cellar') {
  const id = declaration.isKeyedByDevice ? device : declaration.prefix.endsWith('/') ? 'example' : '';
  const record = next(exampleOf(declaration, { device, metric: 'temperature', location, contact: 'office' }));
  return new Map(record === undefined ? [] : [[id, record]]);
}

function write(declaration: Declaration, records: Map<string, unknown>): Promise<void> {
  return collectionOf(declaration).transact(async (draft) => {
    for (const id of (await draft.all()).keys()) draft.set(id, undefined);
    for (const [id, record] of records) draft.set(id, record);
  });
}

async function given(device: string, ...commands: string[]): Promise<void> {
  await node.cli(`device add ${device}`);
  for (const declaration of COLLECTIONS) await write(declaration, about(declaration, device));
  for (const command of commands) await node.cli(command);
}

beforeAll(async () => {
  starts = vi.spyOn(Features.prototype, 'start');
  site = await TestSite.start();
  node = site.node;
});

afterAll(async () => {
  starts.mockRestore();
  await site.destroy();
  rmSync(folder, { recursive: true });
});

it('lists every collection that a feature opens', () => {
  expect(gatewayOf(node).collections.all).toHaveLength(COLLECTIONS.length);
});

each('$name declares the names in its records', (declaration) => {
  const records = about(declaration, 'probe');
  const namesIn = (value: unknown) => new Set(JSON.stringify(value).match(/probe|temperature|Cellar|office/g));
  expect(namesIn(refsIn(declaration, records))).toEqual(namesIn([...records]));
});

each('$name refuses a change or a removal once it is no longer as it was read', async (declaration) => {
  const [[id, record]] = about(declaration, 'probe');
  const change = (revision: string, next: unknown) =>
    collectionOf(declaration).change({ id, revision }, undefined, () => next);
  const [absent, present] = [revisionOf(undefined), revisionOf(record, declaration)];
  await write(declaration, new Map());
  await expect(change(present, record)).rejects.toMatchObject({ code: 'RECORD_CHANGED' });
  await change(absent, record);
  await expect(change(absent, undefined)).rejects.toMatchObject({ code: 'RECORD_CHANGED' });
  await change(present, undefined);
  expect((await read(declaration)).has(id)).toBe(false);
});

each('$name has another revision if it names something else', (declaration) => {
  const [one, other] = ['probe', 'spare'].map((device) => [...about(declaration, device).values()][0]);
  expect(revisionOf(one, declaration) === revisionOf(other, declaration)).toBe(isDeepStrictEqual(one, other));
});

describe.each([
  ['a rename', 'a1', 'a2', ['device rename a1 a2']],
  ['a replacement under the new name', 'b1', 'b2', ['device add b2', 'device merge b1 b2 --keep new --yes']],
  [
    "a replacement under the old name, for the old sensor's records",
    'c1',
    'c1',
    ['device add c2', 'device merge c1 c2 --keep old --yes'],
  ],
  [
    "a replacement under the old name, for the new sensor's records",
    'd2',
    'd1',
    ['device add d1', 'device merge d1 d2 --keep old --yes'],
  ],
])('after %s', (_, from, to, commands) => {
  beforeAll(() => given(from, ...commands));
  each('$name names the device, unless that would widen access', async (declaration) => {
    const { merged, grantsAccess } = declaration;
    const next = (record: unknown) =>
      merged && commands.length > 1 && from !== to ? merged(record, undefined) : record;
    const expected = about(declaration, grantsAccess ? from : to, next);
    expect(refsIn(declaration, await read(declaration))).toEqual(refsIn(declaration, expected));
  });
});

describe('after the rename of a location', () => {
  beforeAll(async () => {
    await given('e');
    await gatewayOf(node).collections.move({ kind: 'location', from: 'cellar', to: 'Vault', by: 'ada' }, () => true);
  });
  each('$name names the new one', async (declaration) => {
    expect(refsIn(declaration, await read(declaration))).toEqual(
      refsIn(declaration, about(declaration, 'e', undefined, 'Vault')),
    );
  });
});

describe('after a removal', () => {
  beforeAll(() => given('f', 'device remove f --yes'));
  each('$name keeps what it declares', (declaration) =>
    eventually(async () => expect(await read(declaration)).toEqual(about(declaration, 'f', declaration.removed))),
  );
});

describe.each([
  ['added under', 'g', ['device add g']],
  ['renamed to', 'h', ['device add other', 'device rename other h']],
])('after another device is %s a removed name', (how, device, commands) => {
  beforeAll(() => given(device, `device remove ${device} --yes`, ...commands));
  each('$name keeps what it declares', (declaration) =>
    eventually(async () => {
      const { removed, reused = removed } = declaration;
      expect(await read(declaration)).toEqual(about(declaration, device, how === 'renamed to' ? reused : removed));
    }),
  );
});

it("shows a removed device's notes in its record, but not on the next device of its name", async () => {
  for (const command of ['device add k', 'note add k Defrosted', 'device remove k --yes']) await node.cli(command);
  expect(await node.cli('note list k')).toContain('Defrosted');
  await callSite({ data: node.dataDir }, DEVICES.add, { params: { site: 'home', device: 'k' }, body: {} });
  await node.cli('note add k Fitted');
  expect((await node.cli('note list k')).match(/Defrosted|Fitted/g)).toEqual(['Fitted']);
  expect(await notesOf(gatewayOf(node))?.list({ device: 'k' })).toHaveLength(2);
});

it.each([
  ['m', ['device add m']],
  ['n', ['device add spare', 'device set spare --label Spare', 'device rename spare n']],
])('keeps the location of %s, and its notes for records, after %j', async (device, commands) => {
  const before = [`device add ${device}`, `device set ${device} --location Cellar`, `note add ${device} Defrosted`];
  let said = '';
  for (const command of [...before, `device remove ${device} --yes`, ...commands]) said = await node.cli(command);
  expect(said).toContain('location');
  expect((await read(LABELS)).get(device)).toMatchObject({ location: 'Cellar' });
  expect(await notesOf(gatewayOf(node))?.list({ device })).toMatchObject([{ text: 'Defrosted', isFormer: true }]);
});

it('does not pass notes on to a device that returns without being added', async () => {
  for (const command of ['device add r', 'note add r Defrosted', 'device remove r --yes']) await node.cli(command);
  await eventually(async () => {
    await node.cli('pub mesh/v1/home/r/state {"temperature":4}');
    expect(await node.cli('note list r')).not.toContain('Defrosted');
  });
});

it('keeps the notes of a replaced sensor whose successor was once removed', async () => {
  const commands = ['device add p', 'note add p Defrosted', 'device add q', 'device remove q --yes', 'device add q'];
  for (const command of commands) await node.cli(command);
  await node.cli('device merge p q --keep new --yes');
  expect(await node.cli('note list q')).toContain('Defrosted');
});

describe('after a restore', () => {
  beforeAll(async () => {
    const file = join(folder, 'backup');
    await given('i', `backup ${file}`);
    await node.destroy();
    site.nodes[0] = node = await TestNode.prepare();
    await node.cli('restore', file);
    await node.up();
  });
  each('$name has its record', async (declaration) => {
    const { restored = (record) => record } = declaration;
    expect(await read(declaration)).toEqual(about(declaration, 'i', (record) => restored(record, 'restore')));
  });
});

describe('after a power cut right after a change, a follower without a quorum', () => {
  const raftFolder = () => join(gatewayOf(node).config.dataDir, 'consensus');
  beforeAll(async () => {
    for (const declaration of COLLECTIONS) await write(declaration, new Map());
    await site.addNode();
    node = await site.addNode();
    await eventually(async () =>
      expect(JSON.stringify(await node.json('node list')).match(/"voter"/g)).toHaveLength(2),
    );
    await node.cli('site set --time-zone Asia/Tokyo');
    for (const declaration of COLLECTIONS) {
      await write(declaration, about(declaration, 'j'));
      cpSync(raftFolder(), join(folder, declaration.name), {
        recursive: true,
        filter: (path) => !/\/lock-\d/.test(path),
      });
    }
    await Promise.all(site.nodes.map((one) => one.interrupt()));
  });
  it.each(firstOf(COLLECTIONS))('has the $name', async (declaration) => {
    // Without a quorum, a stop waits for its last requests to time out.
    await Promise.all([node.interrupt(), site.clock.advance(6_000, { stepMs: 250 })]);
    rmSync(raftFolder(), { recursive: true });
    cpSync(join(folder, declaration.name), raftFolder(), { recursive: true });
    await node.up();
    expect(await read(declaration, { consistency: 'serializable' })).toEqual(about(declaration, 'j'));
    // The time zone change from the setup must be there too, although a starting gateway reads the site settings before anything else.
    expect(gatewayOf(node).settings.record.formerZones).toHaveLength(1);
  });
});
