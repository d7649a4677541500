import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pino from 'pino';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { type DurableLog, openLog } from '../../../../core/base/wal/index.ts';
import { encodeRecord } from '../../../../gateway/pipeline/buffer/index.ts';
import { saveProgress } from '../../../../gateway/pipeline/checkpoint/file.ts';
import { recover } from '../../../../gateway/pipeline/checkpoint/index.ts';
import { progressBelow } from '../../../../gateway/pipeline/replication/index.ts';
import { endOfFrames } from '../../../core/base/wal/support.ts';
import { wholeAccount } from '../accounting/whole-account.ts';

const SILENT = pino({ level: 'silent' });
let directory: string;
let progressFile: string;
let log: DurableLog;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-recover-'));
  progressFile = join(directory, 'progress.json');
  log = await open();
});
afterEach(async () => {
  await log.close();
  rmSync(directory, { recursive: true, force: true });
});

const open = (): Promise<DurableLog> => openLog({ directory: join(directory, 'buffer') }, { clock: systemClock });

async function append(fromSeq: number, toSeq: number): Promise<void> {
  const appends: Promise<number>[] = [];
  for (let seq = fromSeq; seq <= toSeq; seq++) {
    const reading = { site: 's', device: 'd', boot: 'b', seq, tsMs: 1_800_000_000_000, timeQuality: 'sync' as const };
    appends.push(log.append(encodeRecord({ type: 'reading', reading: { ...reading, metrics: { t: seq } } })));
  }
  await Promise.all(appends);
}

/** Saves the checkpoint of a gateway that has ingested `taken` readings and stored `stored` of them. */
async function save(taken: number, stored: number): Promise<void> {
  const ranges = (from: number, to: number): [number, number][] => (from > to ? [] : [[from, to]]);
  const boot = {
    boot: 'b',
    taken: ranges(1, taken),
    dropped: [],
    rejected: [],
    floor: 0,
    skipped: 0,
    stored: ranges(1, stored),
    buffered: ranges(stored + 1, taken),
    takenBelow: 0,
    droppedBelow: 0,
    storedBelow: 0,
    rejectedBelow: 0,
    bufferedBelow: 0,
  };
  await saveProgress(progressFile, {
    version: 3,
    takenPosition: taken,
    replication: progressBelow(stored),
    written: { stored, rejected: 0 },
    unnumbered: { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 },
    touched: [[0, 60_000]],
    ledger: { duplicates: 0, shards: [], devices: [{ key: 's/d', closed: [], boots: [boot] }] },
  });
}

async function accountAfterRecovery() {
  const recovered = await recover(progressFile, log, SILENT);
  const account = wholeAccount(recovered.dedupIndex, recovered.tally, { received: 0, refused: 0 });
  return { ...recovered, account, replicatedPosition: recovered.replication.settled.floor };
}

describe('recover', () => {
  it('starts empty on the first start', async () => {
    const { account, takenPosition, replicatedPosition } = await accountAfterRecovery();
    expect([takenPosition, replicatedPosition, account.sent]).toEqual([0, 0, 0]);
  });

  it('adds records after the last save to the dedup index, and counts buffered ones', async () => {
    await append(1, 100);
    await save(60, 40);
    const { account, replicatedPosition, takenPosition, touched } = await accountAfterRecovery();
    expect([takenPosition, replicatedPosition]).toEqual([100, 40]);
    expect(touched.snapshot()).toEqual([[0, 60_000]]);
    expect(account).toMatchObject({ sent: 100, stored: 40, buffered: 60, lost: 0, missing: 0 });
  });

  it('rewrites the whole buffer when the progress is damaged', async () => {
    await append(1, 10);
    writeFileSync(progressFile, '{"version":3,');
    const { account, replicatedPosition } = await accountAfterRecovery();
    expect(replicatedPosition).toBe(0);
    expect(account).toMatchObject({ sent: 10, stored: 0, buffered: 10 });
  });

  it.each([
    { ending: 'a crash', hasMark: false },
    { ending: 'a clean close', hasMark: true },
  ])('reports a damaged buffer tail as lost after $ending, and skips nothing new', async ({ hasMark }) => {
    await append(1, 100);
    await save(100, 50);
    await log.close();
    const buffer = join(directory, 'buffer');
    const segment = readdirSync(buffer)
      .map((name) => join(buffer, name))
      .sort((a, b) => statSync(b).size - statSync(a).size)[0] as string;
    truncateSync(segment, Math.floor(endOfFrames(readFileSync(segment)) / 4));
    if (!hasMark) rmSync(join(buffer, 'end-mark'));
    log = await open();
    const left = log.nextPosition;
    // Only a cleanly closed log knows its end position, and so avoids reusing positions.
    if (hasMark) expect(left).toBe(100);
    else expect(left).toBeLessThan(50);
    const { account, replicatedPosition } = await accountAfterRecovery();
    expect(replicatedPosition).toBe(Math.min(left, 50));
    expect(account).toMatchObject({ sent: 100, stored: 50, buffered: 0, lost: 50 });
  });

  it('does not stop at bytes that it cannot read', async () => {
    await append(1, 3);
    await log.append(Buffer.from('{"z":1}'));
    await log.append(Buffer.from([0xff, 0x00]));
    await append(4, 5);
    const { account, takenPosition } = await accountAfterRecovery();
    expect(takenPosition).toBe(7);
    expect(account).toMatchObject({ sent: 5, buffered: 5 });
  });
});
