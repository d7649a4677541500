import { expect, it } from 'vitest';
import { createSigningKey } from '../../../../core/auth/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { beginAuditLog } from '../../../../gateway/cluster/audit-log/index.ts';
import { Notes } from '../../../../gateway/features/notes/notes.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { moveDevice } from '../../collections/move.ts';

const ADA = { by: 'ada' };

async function open() {
  const clock = new VirtualClock();
  const group = new MemoryCoordinator(new MemoryStore(clock));
  const log = { group, clock, author: { name: 'gateway', key: createSigningKey() } };
  await beginAuditLog(log);
  const notes = new Notes(log);
  const add = (device: string, atMs: number) => notes.add({ device, atMs, text: 'x', createdAtMs: 0 }, ADA);
  const times = async (device: string, range = {}) => (await notes.list({ device, ...range })).map(({ atMs }) => atMs);
  const fill = async (device: string, count: number) => {
    for (let atMs = 0; atMs < count; atMs++) {
      const note = { id: `${atMs}`, device, atMs, text: 'x', by: 'ada', createdAtMs: 0 };
      await group.put(`lattice/notes/v1/devices/${device}/${note.id}`, JSON.stringify(note));
    }
  };
  return { notes, group, add, times, fill };
}

it("lists one device's notes in order, skipping a damaged one", async () => {
  const { group, add, times } = await open();
  await Promise.all([add('a', 3), add('a', 1), add('a', 2), add('ab', 2)]);
  await group.put('lattice/notes/v1/devices/a/bad', '{');
  expect(await times('a')).toEqual([1, 2, 3]);
  expect(await times('a', { fromMs: 2, toMs: 3 })).toEqual([2]);
});

it('moves all notes in a merge, without reviving one that is removed meanwhile', async () => {
  const { notes, add, times, fill } = await open();
  await Promise.all([fill('a', 100), add('b', 100)]);
  await Promise.all([notes.remove('0', () => true, ADA), moveDevice(notes, 'a', 'b'), moveDevice(notes, 'a', 'b')]);
  expect(await times('a')).toEqual([]);
  expect(await times('b')).toEqual(Array.from({ length: 100 }, (_, at) => at + 1));
});

it('keeps to the limit when two people write at once', async () => {
  const { add, times, fill } = await open();
  await fill('a', 999);
  await expect(Promise.all([add('a', 1), add('a', 2)])).rejects.toThrow('Remove an old one');
  expect(await times('a')).toHaveLength(1_000);
});
