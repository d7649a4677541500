import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { DeliveryCounts } from '../../../../core/protocol/index.ts';
import { deviceId, shardOf } from '../../../../core/protocol/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { useFastClock } from '../../../support/fast-clock.ts';
import { firstOf } from '../../../support/tier.ts';
import { SHARD, TestOrigin, type TestPipeline, testSite } from './support.ts';

useFastClock();

const T0 = Date.now() - 60_000;
const NONE = { stored: 0, queued: 0, duplicates: 0, rejected: 0, dropped: 0, overwritten: 0 };
const plain = (length: number, more = {}): object[] => Array.from({ length }, (_, v) => ({ v, ...more }));
const numbered = (...seqs: number[]): object[] => seqs.map((seq) => ({ boot: 'b', seq, ts: T0 + seq, v: 1 }));

function counted(gateway: TestPipeline, counts: Partial<DeliveryCounts>): Promise<void> {
  return eventually(async () => expect((await gateway.status()).counts).toEqual({ ...NONE, ...counts }));
}

describe('failover and restart', () => {
  it('gives the same points and counts when another gateway reads uncommitted messages', async () => {
    const { origin, points, start } = testSite();
    origin.losesCommits = true;
    origin.publish([...plain(5), ...numbered(1, 2, 2), { boot: 'c', seq: 1, v: 1 }], { receivedMs: T0 });
    const first = await start();
    await counted(first, { received: 9, stored: 8, duplicates: 1 });
    await first.stop();
    origin.losesCommits = false;
    origin.publish(numbered(1, 3));
    const { dedupIndex, delivery } = first.readings.recovered;
    const second = await start({
      prepare: ({ recovered }) => {
        recovered.dedupIndex.merge(SHARD, dedupIndex.fates(SHARD));
        recovered.delivery.journals.open('b1', 'e1');
        recovered.delivery.journals.mergeReplayEnds(SHARD, delivery.journals.replayEnds(SHARD));
      },
    });
    await counted(second, { received: 11, stored: 9, duplicates: 2 });
    expect(points().map(({ timeNs }) => Number(timeNs / 1_000_000n) - T0)).toEqual([0, 0, 0, 0, 0, 1, 2, 0, 3]);
    expect(second.account()).toMatchObject({ sent: 9, stored: 9, missing: 0 });
  });

  it('counts once when two gateways own a shard', async () => {
    const { origin, points, start } = testSite({ syncMs: 1_000 });
    const gateways = [await start(), await start()];
    origin.publish(plain(2_500));
    await eventually(() => expect(origin.cursor).toMatchObject({ offset: 2_500, counts: { stored: 2_500 } }));
    for (const gateway of gateways) await counted(gateway, { received: 2_500, stored: 2_500 });
    expect(points()).toHaveLength(2_500);
  });

  it('stores readings before the buffer has them on disk, but commits only afterwards', async () => {
    const { origin, points, start } = testSite();
    const { readings, buffer } = await start();
    const disk = Promise.withResolvers<void>();
    const appendRuns = buffer.appendRuns.bind(buffer);
    vi.spyOn(buffer, 'appendRuns').mockImplementation((runs) => disk.promise.then(() => appendRuns(runs)));
    origin.publish([...plain(2), ...numbered(1)]);
    await eventually(() => expect(readings.replicator.position).toBe(3));
    readings.feed.settle();
    const { settledOffset } = readings.recovered.delivery.journals.current('b1')!.partitions[SHARD]!;
    const before = [points().length, buffer.durablePosition, settledOffset];
    disk.resolve();
    expect(before).toEqual([3, 0, 0]);
    await readings.feed.stop();
    expect([buffer.durablePosition, origin.cursor.offset]).toEqual([3, 3]);
  });

  it('stores and counts once what a crash took from the buffer before its sync', async () => {
    const { origin, points, start } = testSite();
    const first = await start();
    origin.publish(numbered(1));
    await counted(first, { received: 1, stored: 1 });
    vi.spyOn(first.buffer, 'appendRuns').mockRejectedValue(new Error('the disk is gone'));
    origin.publish([...plain(2), ...numbered(2, 3)]);
    await eventually(() => expect(points()).toHaveLength(5));
    await first.stop();
    expect(origin.cursor.offset).toBe(1);
    const second = await start({ dataDir: first.dataDir });
    origin.publish(numbered(4));
    await counted(second, { received: 6, stored: 6 });
    expect(points()).toHaveLength(6);
    expect(second.account()).toMatchObject({ sent: 6, stored: 6, missing: 0, lost: 0 });
  });

  it('commits again what the broker has forgotten', async () => {
    const { origin, start } = testSite({ syncMs: 1_000 });
    origin.publish(plain(3));
    const gateway = await start();
    await eventually(() => expect(origin.cursor.offset).toBe(3));
    origin.cursor = new TestOrigin().cursor;
    await gateway.status();
    await eventually(() => expect(origin.cursor).toMatchObject({ offset: 3, counts: { stored: 3 } }));
  });

  it.each(['nothing', 'the latest checkpoint', 'the buffer', 'the folder', "the broker's copy"])(
    'stores everything after a store outage and a restart that lost %s',
    async (loss) => {
      const { origin, store, points, start } = testSite();
      store.isUp = false;
      const first = await start();
      const { dataDir } = first;
      const checkpoint = await eventually(() => readFile(join(dataDir, 'progress.json')));
      origin.publish([...plain(3), ...numbered(1, 2, 2)]);
      await counted(first, { received: 6, queued: 5, duplicates: 1 });
      await first.stop();
      expect(origin.cursor.offset).toBe(0);
      if (loss === 'the latest checkpoint') await writeFile(join(dataDir, 'progress.json'), checkpoint);
      if (loss === 'the buffer') await rm(join(dataDir, 'buffer'), { recursive: true });
      if (loss === "the broker's copy") origin.oldest = 6;
      store.isUp = true;
      const second = await start(loss === 'the folder' ? {} : { dataDir });
      await counted(second, { received: 6, stored: 5, duplicates: 1 });
      expect(points()).toHaveLength(5);
      expect(second.account()).toMatchObject({ sent: 5, stored: 5, lost: 0, buffered: 0 });
    },
  );
});

describe('sequence numbers', () => {
  it.each<[string, (index: number) => object]>([
    ['without boot', (index) => ({ seq: (index % 3) + 1, v: 1 })],
    ['with new timestamps', (index) => ({ boot: 'b', seq: (index % 3) + 1, ts: T0 + index, v: 1 })],
    ['with earlier timestamps', (index) => ({ boot: 'b', seq: (index % 3) + 1, ts: T0 - index, v: 1 })],
    ['with new values', (index) => ({ boot: 'b', seq: (index % 3) + 1, v: index })],
    ['after every reading', (index) => ({ boot: 'b', seq: 1, ts: T0 + index, v: 1 })],
  ])('may restart %s, also across a gateway restart', async (_name, readingAt) => {
    const { origin, points, start } = testSite();
    origin.publish([0, 1, 2].map(readingAt), { receivedMs: T0 });
    const first = await start();
    await counted(first, { received: 3, stored: 3 });
    await first.stop();
    origin.publish([3, 4, 5, 6, 7, 8].map(readingAt), { receivedMs: T0 });
    const second = await start({ dataDir: first.dataDir });
    await counted(second, { received: 9, stored: 9 });
    expect(points()).toHaveLength(9);
    expect(second.account()).toMatchObject({ sent: 9, stored: 9 });
  });

  it('may restart with the first value unchanged, which alone looks like a retry', async () => {
    const { origin, start } = testSite();
    origin.publish([0, 1, 2, 0, 4, 5].map((v, index) => ({ boot: 'b', seq: (index % 3) + 1, v })));
    await counted(await start(), { received: 6, stored: 5, duplicates: 1 });
  });

  it('identify retries across a gateway restart, even with a corrected timestamp', async () => {
    const { origin, start } = testSite();
    origin.publish(numbered(1, 2, 3));
    const first = await start();
    await counted(first, { received: 3, stored: 3 });
    await first.stop();
    origin.publish([...numbered(1, 2), { boot: 'b', seq: 3, ts: T0 + 900, tq: 'sync', v: 1 }]);
    await counted(await start({ dataDir: first.dataDir }), { received: 6, stored: 3, duplicates: 3 });
  });

  it('count as dropped once their absence is acknowledged', async () => {
    const { origin, start } = testSite();
    origin.publish(numbered(...Array.from({ length: 100 }, (_, index) => 2 * index + 2)));
    const gateway = await start();
    await counted(gateway, { received: 100, stored: 100 });
    expect(gateway.account().missing).toBe(100);
    await gateway.readings.delivery.acknowledgeGaps('all');
    expect(gateway.account()).toMatchObject({
      sent: 200,
      stored: 100,
      dropped: 100,
      missing: 0,
    });
  });
});

describe('readings that give no new point', () => {
  it('counts overwrites and names the device', async () => {
    const { origin, points, start } = testSite();
    origin.publish([0, 1, 0, 1, 2].map((ms, v) => ({ ts: T0 + ms, v })));
    const gateway = await start();
    await counted(gateway, { received: 5, stored: 5, overwritten: 2 });
    expect(points()).toHaveLength(3);
    expect((await gateway.status()).devices).toMatchObject([{ device: 'd1', code: 'SAME_TIMESTAMP', count: 2 }]);
  });

  it('keeps rejected messages over a restart, and replays those that have become valid', async () => {
    const { origin, points, start } = testSite();
    const laterMs = Date.now() + 3_600_000;
    origin.publish([{}, { ts: laterMs, v: 1 }]);
    origin.publish(plain(1), { kind: 'state/x' });
    const first = await start();
    await counted(first, { received: 3, rejected: 3 });
    await first.stop();
    const second = await start({ dataDir: first.dataDir });
    const codes = ['READING_SCHEMA', 'READING_STAMP_FUTURE', 'TOPIC_INVALID'];
    expect((await second.status()).devices).toMatchObject(codes.map((code) => ({ device: 'd1', code, count: 1 })));
    expect(await second.readings.delivery.letters.list(0, 10)).toMatchObject(
      codes.map((code) => ({ message: { code } })),
    );
    const wall = vi.spyOn(systemClock, 'wallMs').mockReturnValue(laterMs);
    onTestFinished(() => wall.mockRestore());
    expect(await second.readings.delivery.replayLetters('all')).toMatchObject({
      stored: 1,
      refused: [{ id: 0 }, { id: 2 }],
    });
    await counted(second, { received: 3, stored: 1, rejected: 2 });
    expect((await second.status()).devices.map(({ code }) => code)).toEqual(['READING_SCHEMA', 'TOPIC_INVALID']);
    await eventually(() => expect(points()).toHaveLength(1));
    expect(second.readings.delivery.letters.size).toBe(2);
  });

  it("counts a store's rejection under the shard of the message when the device has another", async () => {
    const { origin, store, start } = testSite();
    expect(shardOf('home', deviceId('Küche'))).not.toBe(SHARD);
    vi.spyOn(store, 'write').mockResolvedValueOnce({ rejected: [{ index: 0, reason: 'type' }] });
    origin.publish(numbered(1, 2, 3), { device: 'Küche' });
    await counted(await start(), { received: 3, stored: 2, rejected: 1 });
  });

  it('counts what the store rejects until it is replayed', async () => {
    const { origin, store, start } = testSite();
    vi.spyOn(store, 'write').mockResolvedValueOnce({ rejected: [0, 2].map((index) => ({ index, reason: 'type' })) });
    origin.publish([...plain(2), ...numbered(1)]);
    const gateway = await start();
    await counted(gateway, { received: 3, stored: 1, rejected: 2 });
    expect(gateway.account()).toMatchObject({ sent: 3, stored: 1, rejected: 2 });
    await gateway.readings.delivery.replayLetters('all');
    await counted(gateway, { received: 3, stored: 3 });
    expect(gateway.account()).toMatchObject({ sent: 3, stored: 3, rejected: 0 });
  });
});

describe('losses', () => {
  it("records the broker's drops as a gap, which stays acknowledged until it grows", async () => {
    const { origin, points, start } = testSite();
    origin.publish(plain(10));
    origin.oldest = 4;
    const first = await start();
    await counted(first, { received: 10, stored: 6, dropped: 4 });
    expect(await first.readings.delivery.gaps()).toMatchObject([
      { node: 'b1', count: 4, devices: ['home/d1'], acknowledged: false },
    ]);
    expect(points('link_gap')).toMatchObject([{ fields: { count: 4 } }]);
    expect(await first.readings.delivery.acknowledgeGaps(['other'])).toEqual([]);
    expect(await first.readings.delivery.acknowledgeGaps('all')).toHaveLength(1);
    await first.stop();
    const second = await start({ dataDir: first.dataDir });
    expect(await second.readings.delivery.gaps()).toMatchObject([{ count: 4, acknowledged: true }]);
    origin.publish(plain(2));
    origin.oldest = 11;
    expect(await second.readings.delivery.gaps()).toMatchObject([{ count: 5, acknowledged: false }]);
  });

  it('writes off a departed broker on acknowledgement, and resumes if it returns', async () => {
    const { origin, start } = testSite();
    origin.publish(plain(2));
    const gateway = await start();
    await counted(gateway, { received: 2, stored: 2 });
    origin.hasLeft = true;
    expect((await gateway.status()).origins).toMatchObject([{ state: 'unreachable' }]);
    await gateway.readings.delivery.acknowledgeGaps('all');
    expect((await gateway.status()).origins).toMatchObject([{ state: 'lost' }]);
    origin.hasLeft = false;
    origin.publish(plain(1));
    await counted(gateway, { received: 3, stored: 3 });
    expect(await gateway.status()).toMatchObject({ unknown: false, gaps: [] });
  });

  it('does not count as dropped what another gateway has committed', async () => {
    const { origin, start } = testSite({ syncMs: 1_000 });
    const gateway = await start();
    await counted(gateway, { received: 0 });
    origin.publish(plain(5));
    Object.assign(origin, { oldest: 4, cursor: { shard: SHARD, offset: 4, counts: { stored: 4 } } });
    await eventually(() => expect(origin.cursor.offset).toBe(5));
    expect(await gateway.status()).toMatchObject({ counts: { stored: 5, dropped: 0 }, gaps: [] });
  });

  it.each([
    ['replaced', 'e2'],
    ['rolled back', 'e1'],
  ])('reports an unknown loss when a journal is %s', async (_name, epoch) => {
    const { origin, start } = testSite();
    origin.publish(plain(5));
    const first = await start();
    await counted(first, { received: 5, stored: 5 });
    await first.stop();
    Object.assign(origin, new TestOrigin(), { epoch }).publish(plain(2));
    const second = await start({ dataDir: first.dataDir });
    await counted(second, { received: 7, stored: 7 });
    expect(await second.status()).toMatchObject({ unknown: true, gaps: [{ count: null, cause: 'FEED_JOURNAL_LOST' }] });
    const [gap] = (await second.status()).gaps;
    expect(gap!.fromMs).toBeLessThan(gap!.toMs);
  });

  it.each(firstOf(['reject', 'drop-oldest', 'thin']))(
    'counts exactly with a full buffer and the policy %s',
    async (atBound) => {
      const { origin, store, points, start } = testSite({ syncMs: 1_000 });
      store.isUp = false;
      origin.publish(plain(5_000, { text: 'x'.repeat(200) }));
      const gateway = await start({ buffer: { bytesMax: 1024 * 1024, atBound } });
      const { readings } = gateway;
      if (atBound === 'reject') await eventually(() => expect(readings.fault).toMatchObject({ code: 'LOG_FULL' }));
      else await eventually(() => expect(readings.givenUp).toBeGreaterThan(0));
      store.isUp = true;
      await eventually(() => expect(origin.cursor.offset).toBe(5_000));
      const dropped = 5_000 - points().length;
      expect(dropped === 0).toBe(atBound === 'reject');
      await counted(gateway, { received: 5_000, stored: 5_000 - dropped, dropped });
      expect(await readings.delivery.gaps()).toMatchObject(
        dropped === 0 ? [] : [{ count: dropped, devices: ['home/d1'] }],
      );
    },
  );
});
