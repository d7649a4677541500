import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { type Point, ReadingPoint, type StampedReading } from '../../../../core/protocol/index.ts';
import {
  createStore,
  storeTargetSchema,
  type TimeSeriesStore,
  type Volatility,
} from '../../../../gateway/outputs/index.ts';
import type { StoredDeadLetter } from '../../../../gateway/pipeline/dead-letters/dead-letter-store.ts';
import { replay } from '../../../../gateway/pipeline/dead-letters/replay.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { type CrashableVictoria, startCrashableVictoria } from './server.ts';

const HOUR_MS = 3_600_000;

describeWithPeers('what VictoriaMetrics would drop or alter', ['victoria-metrics'], () => {
  const nowMs = Date.now();
  let victoria: CrashableVictoria;
  let store: TimeSeriesStore;
  beforeAll(async () => {
    victoria = await startCrashableVictoria('-retentionPeriod=3d', '-maxLabelsPerTimeseries=5', '-maxLabelValueLen=40');
    const config = storeTargetSchema.parse({ driver: 'victoriametrics', url: `${victoria.url}/influx` });
    store = createStore(config, { clock: systemClock });
  });
  afterAll(async () => {
    await store?.close();
    await victoria?.stop();
  });

  const reading = (device: string, metrics: StampedReading['metrics'], tsMs = nowMs, seq = 1): Point =>
    new ReadingPoint({ site: 'home', device, boot: 'b', seq, tsMs, timeQuality: 'est', metrics });
  const point = (tags: Point['tags'], v: Point['fields'][string]): Point => {
    return { measurement: 'reading', tags, fields: { v }, timeNs: BigInt(nowMs) * 1_000_000n };
  };

  it('is rejected with its reason, and exactly the rest is stored', async () => {
    const cases: [Point, RegExp?][] = [
      [reading('old', { v: 1 }, nowMs - 71 * HOUR_MS)],
      [reading('old', { v: -1 }, nowMs - 73 * HOUR_MS), /retention of 3 days/],
      [reading('ahead', { v: 2 }, nowMs + 47 * HOUR_MS)],
      [reading('ahead', { v: -2 }, nowMs + 49 * HOUR_MS), /2 days ahead/],
      [reading('mixed', { v: 3, state: 'open', code: '12', on: true, off: false })],
      [reading('text', { state: 'open' }), /no text/],
      [reading('burst', { v: 4 }, nowMs, 1)],
      [reading('burst', { v: 400 }, nowMs, 2), /one sample of a series per 1 ms/],
      [reading('burst', { other: 1 }, nowMs, 3)],
      [reading('burst', { v: 4 }, nowMs, 1)],
      [reading('burst', { v: 5 }, nowMs + 1, 4)],
      [point({ a: '1', b: '2', c: '3' }, 6)],
      [point({ a: '1', b: '2', c: '3', d: '4' }, -3), /maxLabelsPerTimeseries of 5/],
      [point({ a: 'é'.repeat(20) }, 7)],
      [point({ a: 'é'.repeat(21) }, -4), /maxLabelValueLen of 40/],
      [point({ ['a'.repeat(257)]: '1' }, -5), /tag name is longer/],
      [reading('long', { ['m'.repeat(40)]: 1 }), /metric name is longer/],
      [point({ db: 'other' }, -6), /sets the label db/],
      [point({ a: 'large' }, 2n ** 53n)],
      [point({ a: 'larger' }, 2n ** 53n + 1n), /cannot hold the integer/],
    ];
    expect(await store.write(cases.map(([each]) => each))).toEqual({
      rejected: cases.flatMap(([, reason], index) =>
        reason ? [{ index, reason: expect.stringMatching(reason) }] : [],
      ),
      textsOmitted: 2,
    });
    await expect.poll(() => victoria.values('reading_v')).toEqual([1, 2, 3, 4, 5, 6, 7, 2 ** 53]);
    // The values of the fields `on`, `off`, `v` and `seq`, and the numeric code of time quality `est`. No other text is stored.
    await expect.poll(() => victoria.values('{device="mixed"}')).toEqual([0, 1, 1, 2, 3]);
    expect(store.volatility?.warnings()).toEqual([]);
  });

  it('stays a dead letter if a replay would replace the sample that it collided with [full]', async () => {
    const [first, second, later] = [1, 2, 3].map((w) => reading('replayed', { w }, nowMs + Math.floor(w / 3), w));
    const reason = (await store.write([first!, second!, later!])).rejected[0]!.reason;
    const record = { type: 'reading', reading: (second as ReadingPoint).reading };
    const letter = { id: 0, atMs: nowMs, store: store.name, reason, record } as StoredDeadLetter;
    const letters = { list: async (from: number) => (from === 0 ? [letter] : []), remove: vi.fn() };
    const result = await replay({ letters, stores: [store], onStored: () => {} }, 'all');
    expect(result).toMatchObject({ stored: 0, refused: [{ id: 0, reason }] });
    await expect.poll(() => victoria.values('reading_w')).toEqual([1, 3]);
  });
});

describeWithPeers('VictoriaMetrics with -metricsAuthKey', ['victoria-metrics'], () => {
  it('is watched through metricsUrls, and warned of without', async () => {
    const victoria = await startCrashableVictoria('-metricsAuthKey=key');
    onTestFinished(() => victoria.stop());
    const monitorOf = (more: object): Volatility => {
      const config = storeTargetSchema.parse({ driver: 'victoriametrics', url: victoria.url, ...more });
      const store = createStore(config, { clock: systemClock });
      onTestFinished(() => store.close());
      return store.volatility as Volatility;
    };
    const [blind, seeing] = [monitorOf({}), monitorOf({ metricsUrls: [`${victoria.url}/metrics?authKey=key`] })];
    const [, before] = await Promise.all([blind.check(), seeing.check()]);
    expect([blind.warnings(), seeing.warnings()]).toEqual([[expect.stringContaining('cannot be read')], []]);
    await victoria.crash();
    expect((await seeing.check()).generation).toBeGreaterThan(before.generation);
  });
});
