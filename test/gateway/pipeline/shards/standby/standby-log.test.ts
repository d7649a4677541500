import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../../../core/time/index.ts';
import { openLog, type SegmentedLog } from '../../../../../core/wal/log.ts';
import { type MirroredMessage, StandByLog, TakenOver } from '../../../../../gateway/pipeline/shards/standby/index.ts';
import { decodeMirrored, encodeMirrored } from '../../../../../gateway/pipeline/shards/standby/record.ts';

let directory: string;
let log: SegmentedLog;
let standBy: StandByLog;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-standby-'));
  await open();
});
afterEach(async () => {
  await standBy.close();
  rmSync(directory, { recursive: true, force: true });
  rmSync(`${directory}.taken`, { force: true });
});

async function open(bytesMax?: number): Promise<void> {
  const limits = bytesMax === undefined ? {} : { bytesMax, segmentBytes: 64 * 1024 };
  log = await openLog({ directory, atBound: 'drop-oldest', ...limits }, { clock: systemClock });
  const takenOver = await TakenOver.load(`${directory}.taken`, log.nextPosition);
  standBy = new StandByLog(log, await log.cursor('open'), takenOver);
}

const message = (shard: number, text: string, kind = 'state'): MirroredMessage => ({
  ...{ shard, topic: `mesh/v1/home/d${shard}/${kind}`, payload: Buffer.from(text), receivedMs: 1_800_000_000_000.25 },
});

async function handedOver(...shards: number[]): Promise<string[]> {
  const got: string[] = [];
  await standBy.handOver(new Set(shards), async ({ payload }) => {
    got.push(Buffer.from(payload).toString());
  });
  return got;
}

describe('the log of what others own', () => {
  it('keeps messages as they came, also over a restart', async () => {
    expect(decodeMirrored(encodeMirrored(message(63, 'é')))).toEqual({
      ...message(63, 'é'),
      payload: Buffer.from('é'),
    });
    for (const bytes of [[], [9, 0], [1, 64, ...Array(10).fill(0)], [1, 1, ...Array(9).fill(0), 7]]) {
      expect(decodeMirrored(Uint8Array.from(bytes))).toBeUndefined();
    }
    await standBy.keep(message(1, 'one'));
    await standBy.close();
    await open();
    expect(await handedOver(1)).toEqual(['one']);
  });

  it('remembers over a restart what need not be kept, though its file is there still', async () => {
    for (const text of ['a', 'b', 'c']) await standBy.keep(message(1, text));
    await standBy.trim(({ payload }) => Buffer.from(payload).toString() === 'c');
    await standBy.close();
    await open();
    expect([await handedOver(1), standBy.records]).toEqual([['c'], 1]);
  });

  it('hands over what is kept of some shards, in order, also what is still on its way to the disk', async () => {
    await standBy.keep(message(1, 'a'));
    await standBy.keep(message(2, 'b'));
    const kept = [standBy.keep(message(1, 'c')), standBy.keep(message(1, 'd', 'gap'))];
    expect(await handedOver(1)).toEqual(['a', 'c', 'd']);
    await Promise.all(kept);
    expect(await handedOver(2, 3)).toEqual(['b']);
  });

  it('hands over once, also when something older has to stay, and over a restart', async () => {
    await standBy.keep(message(2, 'stays'));
    await standBy.keep(message(1, 'a'));
    expect(await handedOver(1)).toEqual(['a']);
    await standBy.trim(({ shard }) => shard === 2);
    await standBy.keep(message(1, 'b'));
    expect(await handedOver(1)).toEqual(['b']);
    await standBy.close();
    await open();
    expect(await handedOver(1)).toEqual([]);
    expect(await handedOver(2)).toEqual(['stays']);
  });

  it('keeps nothing of what its owner makes nothing lasting of', async () => {
    for (const kind of ['health', 'availability', 'meta', 'time', 'cmd']) await standBy.keep(message(1, '{}', kind));
    await standBy.keep({ ...message(1, '{}'), topic: 'mesh/v1/nonsense' });
    expect([standBy.records, log.nextPosition]).toEqual([0, 0]);
  });

  it('lets go of all before the first that has to stay', async () => {
    for (const text of ['1', '2', '3', '4']) await standBy.keep(message(1, text));
    await standBy.trim(({ payload }) => Buffer.from(payload).toString() === '3');
    expect(standBy.records).toBe(2);
    expect(await handedOver(1)).toEqual(['3', '4']);
    await standBy.trim(() => false);
    expect(standBy.records).toBe(0);
    expect(await handedOver(1)).toEqual([]);
  });

  it('counts what goes at the bound before anybody has stored it', async () => {
    await standBy.close();
    await open(256 * 1024);
    const text = 'x'.repeat(8_000);
    for (let n = 0; n < 60; n++) await standBy.keep(message(1, text));
    await standBy.trim(() => true);
    expect(standBy.counters.dropped).toBeGreaterThan(10);
    expect(standBy.counters.dropped + standBy.records).toBe(60);
  });
});
