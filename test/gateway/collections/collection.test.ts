import { expect, it } from 'vitest';
import { z } from 'zod';
import { createSigningKey } from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { beginAuditLog } from '../../../gateway/cluster/audit-log/index.ts';
import {
  Collection,
  type Declaration,
  engineOptions,
  movedScope,
  restoredEntry,
} from '../../../gateway/collections/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';
import { moveDevice } from './move.ts';

const THINGS: Declaration<{ parts: { device: string }[] }> = {
  name: 'thing',
  prefix: 'things/',
  head: 'head',
  schema: z.object({ parts: z.object({ device: z.string() }).array() }),
  refs: ({ parts }) => parts,
  restored: () => ({ parts: [] }),
};
const STRICT = { schema: z.strictObject({ parts: z.strictObject({ device: z.string() }).array() }) };
const VALID = '{"parts":[{"device":"old"}]}';
const UNKNOWN = '{"since":1,"parts":[{"colour":"red","device":"old"}]}';

async function open(more: Partial<typeof THINGS> = {}) {
  const clock = new VirtualClock();
  const group = new MemoryCoordinator(new MemoryStore(clock));
  const deps = { group, clock, author: { name: 'gateway', key: createSigningKey() } };
  await beginAuditLog(deps);
  await group.put('things/a', VALID);
  const { revision } = await group.put('things/b', '{"old');
  const values = async () => (await group.range({ prefix: 'things/' })).keyValues.map(({ value }) => value);
  return { group, revision, values, records: new Collection({ ...THINGS, ...more }, deps) };
}

it.each([{}, STRICT])('keeps damaged records, and writes the head once (%#)', async (more) => {
  const things = await open(more);
  await Promise.all([moveDevice(things, 'old', 'new'), moveDevice(things, 'old', 'new')]);
  expect(await things.values()).toEqual([VALID.replace('old', 'new'), '{"old']);
  expect((await things.records.read()).damaged).toEqual(['b']);
  expect((await things.group.get('head'))?.version).toBe(1);
});

it('neither reads nor restores a grant that it does not fully understand', async () => {
  const { group, records } = await open({ ...STRICT, grantsAccess: true });
  await group.put('things/a', UNKNOWN);
  expect(await records.get('a')).toBeUndefined();
  expect(restoredEntry([records.declaration], { key: 'things/a', value: UNKNOWN }, 'restore')).toEqual([]);
});

it('resets only the records from before a rollback', async () => {
  const { group, revision, values } = await open();
  await group.put('things/c', VALID);
  await engineOptions([THINGS]).onRollback(group, revision);
  expect(await values()).toEqual(['{"parts":[]}', '{"old', VALID]);
});

it('lists both names of a location in a scope only while it has room', () => {
  const change = { kind: 'location', from: 'l0', to: 'New', by: '', keepsFrom: true } as const;
  const full = Array.from({ length: 20 }, (_, at) => `L${at}`);
  expect(movedScope({ devices: [], locations: ['L0'] }, change)?.locations).toEqual(['L0', 'New']);
  expect(movedScope({ devices: [], locations: full }, change)?.locations).toEqual(full);
});
