import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { openLog } from '../../../core/base/wal/index.ts';
import type { FeedCursor, FeedMessage, Point } from '../../../core/protocol/index.ts';
import { type GatewayProgress, ProgressSaver } from '../../../gateway/pipeline/checkpoint/index.ts';
import { Reserve } from '../../../gateway/pipeline/checkpoint/reserve.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { PowerCutFs } from '../../support/power-cut-fs.ts';
import { startPipeline, TestOrigin } from './feed/support.ts';
import { PointStore } from './overflow/buffered-gateway.ts';

/*
 * The buffer is on a simulated disk and the clock is virtual. The checkpoint is a real file; it is replaced atomically, so a power
 * cut leaves the content that it had at that moment. Device d1 sends through the feed, and d2 through the MQTT session.
 */
const T0 = 1_700_000_000_000;
const TICK_MS = 250;

/** State that survives a power cut, apart from the buffer's disk. */
interface Survivors {
  checkpoint: string | undefined;
  cursor: FeedCursor;
  messages: FeedMessage[];
  points: [string, Point][];
  /** The highest `seq` of d2 that the gateway has acknowledged. */
  acknowledged: number;
}

const reading = (seq: number): object => ({ boot: 'b', seq, ts: T0 + seq, v: seq });

beforeEach(() => void vi.spyOn(ProgressSaver.prototype, 'save'));
afterEach(() => void vi.restoreAllMocks());

/** A gateway with two outputs and consistency `one`. The second output is down at first, so it depends on the buffer. */
async function siteOf(fs: PowerCutFs, dataDir: string, before?: Survivors) {
  const [clock, origin, store] = [new VirtualClock(T0 + 1_000), new TestOrigin(), new PointStore()];
  const copy = Object.assign(new PointStore(), { name: 'copy' });
  const checkpointFile = join(dataDir, 'progress.json');
  let acknowledged = before?.acknowledged ?? 0;
  store.isUp = true;
  if (before !== undefined) {
    const { checkpoint, cursor, messages, points } = before;
    Object.assign(origin, { cursor, messages: [...messages], oldest: cursor.offset });
    for (const [key, point] of points) store.points.set(key, point);
    for (const suffix of ['', '.mirror']) await rm(checkpointFile + suffix, { force: true });
    if (checkpoint !== undefined) writeFileSync(checkpointFile, checkpoint);
  }
  const survivors = (): Survivors => ({
    checkpoint: existsSync(checkpointFile) ? readFileSync(checkpointFile, 'utf8') : undefined,
    cursor: origin.cursor,
    messages: [...origin.messages],
    points: [...store.points],
    acknowledged,
  });
  const start = async (onTick = (): void => {}) => {
    const gateway = await startPipeline(origin, [store, copy], {
      dataDir,
      fs,
      clock,
      config: { replication: { consistency: 'one', lingerMs: 0, backoffMsMin: TICK_MS, backoffMsMax: TICK_MS } },
      // A full gateway also saves its progress at startup.
      prepare: (readings) => readings.checkpoints.save(),
    });
    const run = async (durationMs: number): Promise<void> => {
      for (let ms = 0; ms < durationMs; ms += TICK_MS) {
        clock.advance(TICK_MS);
        await setImmediate();
        await Promise.all(vi.mocked(ProgressSaver.prototype.save).mock.results.map(({ value }) => value));
        await setImmediate();
        onTick();
      }
    };
    const takeFromSession = async (): Promise<void> => {
      const payload = Buffer.from(JSON.stringify(reading(acknowledged + 1)));
      await gateway.readings.intake.take('mesh/v1/home/d2/state', payload);
      acknowledged++;
    };
    return { ...gateway, run, takeFromSession };
  };
  return { origin, store, copy, survivors, start };
}

/** Restarts on a healthy machine, and checks the outputs and the accounting. `duplicates` counts those among the broker's messages. */
async function expectRecovery(fs: PowerCutFs, dataDir: string, before: Survivors, duplicates = 0): Promise<void> {
  const { origin, store, copy, start } = await siteOf(fs, dataDir, before);
  copy.isUp = true;
  // Disconnect the feed, so that new MQTT records reuse the log positions lost in the power cut. The first may be a redelivery.
  origin.hasLeft = true;
  const gateway = await start();
  await gateway.takeFromSession();
  await gateway.takeFromSession();
  origin.hasLeft = false;
  gateway.readings.feed.restart();
  await gateway.run(1_500);
  const { counts } = await gateway.status();
  const account = gateway.account();
  await gateway.stop();

  const received = before.messages.length;
  const fed = new Set(before.messages.map(({ payload }) => `d1/${JSON.parse(String(payload)).seq}`));
  const stored = received - duplicates;
  const session = Array.from({ length: before.acknowledged + 2 }, (_, at) => `d2/${at + 1}`);
  const sent = stored + session.length;
  for (const { readings } of [store, copy]) {
    expect(new Set(readings)).toEqual(new Set([...fed, ...session]));
    expect(readings).toHaveLength(sent);
  }
  expect(counts).toEqual({ received, stored, duplicates, queued: 0, rejected: 0, dropped: 0, overwritten: 0 });
  expect(account).toMatchObject({ sent, stored: sent, buffered: 0, missing: 0, lost: 0 });
  expect(origin.cursor.offset).toBe(received);
}

it('loses and skips no reading, whenever the power is cut', async () => {
  const [fs, dataDir, random] = [new PowerCutFs(), await scratchFolder(), seededRandom('power cut')];
  const site = await siteOf(fs, dataDir);
  const cuts = new Map<string, { steps: number; survivors: Survivors; hasSyncFailed: boolean }>();
  const noteCut = (): void => {
    const cut = { steps: fs.journal.length, survivors: site.survivors() };
    const { checkpoint, cursor, points, acknowledged } = cut.survivors;
    const hasSyncFailed = fs.journal.some(({ kind }) => kind === 'failedSync');
    cuts.set(JSON.stringify([cut.steps, checkpoint, cursor, points.length, acknowledged]), { ...cut, hasSyncFailed });
  };
  const { readings, run, takeFromSession, stop } = await site.start(noteCut);
  const record = fs.journal.push.bind(fs.journal);
  vi.spyOn(fs.journal, 'push').mockImplementation((step) => {
    noteCut();
    return record(step);
  });
  const publish = (...payloads: object[]): Promise<void> => {
    site.origin.publish(payloads, { receivedMs: T0 });
    return run(1_000);
  };

  // Cover each trigger of a buffer sync: the timer, an MQTT session message, a checkpoint, a retry after a failure, and shutdown.
  await publish(reading(1), reading(2), { v: 0 });
  await publish(reading(3));
  await run(4_000);
  await publish(reading(4), { v: 0 });
  await takeFromSession();
  await publish(reading(5));
  await readings.checkpoints.save();
  await publish(reading(6), { v: 0 });
  fs.failing.syncs = 1;
  await readings.checkpoints.save();
  await run(1_000);
  await publish(reading(7), reading(7));
  await publish(reading(8));
  await stop();
  noteCut();

  const seen = { storedUnsynced: false, checkpointAhead: false };
  for (const { steps, survivors, hasSyncFailed } of cuts.values()) {
    const { checkpoint = '', cursor, messages, points, acknowledged } = survivors;
    const { takenPosition, replication }: GatewayProgress = JSON.parse(checkpoint);
    const checkpointed = Math.max(takenPosition, ...Object.values(replication.targets).map(({ floor }) => floor));
    const duplicates = messages.length - new Set(messages.map(identityOf)).size;
    const isWriting = fs.journal[steps - 1]?.kind === 'write';
    for (const unsynced of isWriting ? (['lost', 'some', 'kept'] as const) : (['lost'] as const)) {
      const disk = fs.cutAfter(steps, unsynced, random);
      const durable = await durablePositionOf(disk.clone(), dataDir);
      const where = `after step ${steps}, with unsynced writes ${unsynced}`;
      expect((cursor.counts['stored'] ?? 0) + acknowledged, where).toBeLessThanOrEqual(durable);
      // A checkpoint is saved even if the buffer's sync fails; recovery must then rewind it.
      if (!hasSyncFailed) expect(checkpointed, where).toBeLessThanOrEqual(durable);
      seen.storedUnsynced ||= points.length > durable;
      seen.checkpointAhead ||= checkpointed > durable;
      await expectRecovery(disk, dataDir, survivors, duplicates).catch((cause: unknown) => {
        throw new Error(`Recovery failed ${where}.`, { cause });
      });
    }
  }
  expect(seen).toEqual({ storedUnsynced: true, checkpointAhead: true });
});

it('reuses no position while the checkpoint on disk is ahead of the buffer', async () => {
  const [fs, dataDir, random] = [new PowerCutFs(), await scratchFolder(), seededRandom('power cut')];
  const first = await siteOf(fs, dataDir);
  const lost = await first.start();
  first.origin.publish([reading(1)], { receivedMs: T0 });
  await lost.run(1_000);
  fs.failing.syncs = 1;
  await lost.readings.checkpoints.save();
  expect([lost.buffer.durablePosition, first.store.readings]).toEqual([0, ['d1/1']]);
  const [disk, survivors] = [fs.cutAfter(fs.journal.length, 'lost', random), first.survivors()];
  await lost.stop();

  // Make checkpoint writes fail, so that the next run keeps the old checkpoint, which marks position 0 as stored.
  const write = vi.spyOn(Reserve.prototype, 'use').mockRejectedValue(new Error('EIO'));
  const second = await siteOf(disk, dataDir, survivors);
  second.origin.hasLeft = true;
  second.store.isUp = false;
  const { readings, run, takeFromSession, stop } = await second.start();
  const refused = await takeFromSession().catch((error: unknown) => error);
  const { refusal } = readings;
  const atCut = [disk.cutAfter(disk.journal.length, 'lost', random), dataDir, second.survivors()] as const;
  write.mockRestore();
  await run(15_000);
  await takeFromSession();
  expect(readings.refusal).toBeUndefined();
  await stop();

  await expectRecovery(...atCut);
  expect([refused, refusal]).toEqual([new Error('EIO'), 'EIO']);
});

function identityOf({ payload, offset }: FeedMessage): string {
  return JSON.parse(String(payload)).seq ?? `offset ${offset}`;
}

async function durablePositionOf(fs: PowerCutFs, dataDir: string): Promise<number> {
  const log = await openLog({ directory: join(dataDir, 'buffer') }, { clock: new VirtualClock(), fs });
  await log.close();
  return log.durablePosition;
}
