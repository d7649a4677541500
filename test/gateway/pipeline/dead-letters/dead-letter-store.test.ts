import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { TimeSeriesStore } from '../../../../gateway/outputs/index.ts';
import type { Readable } from '../../../../gateway/pipeline/buffer/index.ts';
import { DeadLetterStore, discard, replay } from '../../../../gateway/pipeline/dead-letters/index.ts';

let directory: string;
let letters: DeadLetterStore;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-letters-'));
  letters = await open();
});
afterEach(async () => {
  await letters.close();
  rmSync(directory, { recursive: true, force: true });
});

const open = (bytesMax?: number): Promise<DeadLetterStore> =>
  DeadLetterStore.open({ directory, clock: systemClock, ...(bytesMax === undefined ? {} : { bytesMax }) });

function reading(seq: number): Readable {
  const of = { site: 'home', device: 'd', boot: 'b', seq, tsMs: 1_800_000_000_000, timeQuality: 'sync' as const };
  return { type: 'reading', reading: { ...of, tieBreak: undefined, metrics: { temperature: seq } } };
}

const refuse = (from: number, to: number, store = 'a'): Promise<void> =>
  letters.add(
    Array.from({ length: to - from + 1 }, (_, at) => ({
      atMs: at,
      store,
      reason: 'conflict',
      record: reading(from + at),
    })),
  );

const seqsIn = async (): Promise<(number | undefined)[]> =>
  (await letters.list(0, 1_000)).map((letter) =>
    'record' in letter && letter.record.type === 'reading' ? letter.record.reading.seq : undefined,
  );

function storeOf(name: string, refuses: (seq: number) => boolean = () => false) {
  const written: number[] = [];
  const store: Pick<TimeSeriesStore, 'name' | 'write'> = {
    name,
    async write(points) {
      const seqs = points.map(({ fields }) => Number(fields['seq']));
      written.push(...seqs.filter((seq) => !refuses(seq)));
      return { rejected: seqs.flatMap((seq, index) => (refuses(seq) ? [{ index, reason: 'still' }] : [])) };
    },
  };
  return { store: store as TimeSeriesStore, written };
}

describe('stored dead letters', () => {
  it('survive a restart, except removed ones', async () => {
    await refuse(1, 5);
    const second = (await letters.list(0, 10))[1]?.id ?? -1;
    await letters.remove([second]);
    await letters.remove([second]);
    expect(letters.size).toBe(4);
    await letters.close();
    letters = await open();
    expect(letters.size).toBe(4);
    expect(await seqsIn()).toEqual([1, 3, 4, 5]);
  });

  it('are written again to the store that refused them, and stay when it still does', async () => {
    await refuse(1, 4, 'a');
    await refuse(5, 6, 'b');
    await refuse(7, 7, 'gone');
    const [a, b] = [storeOf('a', (seq) => seq === 2), storeOf('b')];
    const stored: Readable[] = [];
    const options = { letters, stores: [a.store, b.store], onStored: (record: Readable) => stored.push(record) };
    const result = await replay(options, 'all');
    expect(result).toMatchObject({ stored: 5, refused: [{ reason: 'still' }], withoutStore: 1 });
    expect([a.written, b.written]).toEqual([
      [1, 3, 4],
      [5, 6],
    ]);
    expect(stored).toHaveLength(5);
    expect(await seqsIn()).toEqual([2, 7]);
    const [first] = await letters.list(0, 1);
    expect(await discard(letters, [first?.id ?? -1])).toBe(1);
    expect(await seqsIn()).toEqual([7]);
  });

  it('are dropped at the limit, oldest first', async () => {
    await letters.close();
    letters = await open(256 * 1024);
    for (let from = 1; from < 3_000; from += 100) await refuse(from, from + 99);
    const left = await seqsIn();
    expect(left.length).toBeLessThan(3_000);
    expect((await letters.list(0, 5_000)).at(-1)).toMatchObject({ record: { reading: { seq: 3_000 } } });
  });
});

it("keeps others' letters through an account's flood, whose share returns after a day or a discard", async () => {
  await letters.close();
  letters = await open(1024 * 1024);
  const message = { code: 'READING_SCHEMA', topic: 't', payloadBytes: 1, tieBreak: 0, isCounted: true };
  const send = (account: string, count = 1): Promise<void> =>
    letters.add(
      Array(count).fill({
        atMs: 0,
        reason: account,
        message: { ...message, account, payloadBase64: 'A'.repeat(10_000) },
      }),
    );
  await send('door');
  await send('hub', 200);
  await send('door');
  expect((await letters.list(0, 1_000)).filter(({ reason }) => reason === 'door')).toHaveLength(2);
  const refusals = [{ limit: 'dead letters', account: 'hub', count: 202 - letters.size }];
  await discard(letters, 'all');
  await send('hub', 80);
  const later = vi.spyOn(systemClock, 'monotonicMs');
  onTestFinished(() => later.mockRestore());
  later.mockReturnValueOnce(Number.POSITIVE_INFINITY);
  await send('hub', 80);
  expect(letters.quota.refusals()).toEqual(refusals);
});
