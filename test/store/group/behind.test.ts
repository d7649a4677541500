import { afterAll, beforeAll, expect, test } from 'vitest';
import { loginPassword } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import {
  asGroup,
  copyTargets,
  createStore,
  storeTargetSchema,
  type TimeSeriesStore,
} from '../../../gateway/outputs/index.ts';
import { encodeRecord, RecordBuffer } from '../../../gateway/pipeline/buffer/index.ts';
import {
  BehindNotices,
  type BehindNoticesOptions,
  progressBelow,
  RecentLatency,
  Replicator,
} from '../../../gateway/pipeline/replication/index.ts';
import { eventually } from '../../support/eventually.ts';
import { MemoryLog } from '../../support/memory-log.ts';
import { ask, SITE_KEY } from '../servers.ts';
import { startGroup, type TestGroup } from './stores.ts';

const DEVICES = 20;

let group: TestGroup;
beforeAll(async () => {
  group = await startGroup(2);
});
afterAll(() => group.stop());

const countsIn = async (url: string): Promise<number[]> => {
  const { text } = await ask(url, { q: 'SELECT count(temperature) FROM reading GROUP BY device', db: 'lattice' });
  return (JSON.parse(text).results[0].series ?? []).map(({ values }: { values: number[][] }) => values[0]?.[1]);
};

test('readings that a store could not take are answered from another, until it has them', async () => {
  const account = { username: 'g1', password: loginPassword(SITE_KEY, 'gateway', 'g1') };
  const members = group.urls.map((url, at) => ({ name: `s${at + 1}`, url }));
  const config = storeTargetSchema.parse({ url: group.urls[0], group: { members }, ...account });
  const store = createStore(config, { clock: systemClock });
  const stores = copyTargets(config, store, { clock: systemClock });
  const [first] = stores as [TimeSeriesStore];
  let isFull = false;
  const writeReadings = first.writeReadings!.bind(first);
  first.writeReadings = (...call) =>
    isFull ? Promise.reject(new LatticeError('STORE_UNREACHABLE', 'No space is left.')) : writeReadings(...call);
  const log = new RecordBuffer({ log: new MemoryLog(), clock: systemClock });
  const replicator = new Replicator({
    consistency: 'one',
    buffer: log,
    stores,
    start: progressBelow(0),
    handOffBytesMax: 1e9,
    liveLateMsMax: 60_000,
    clock: systemClock,
    random: seededRandom(1),
    latency: new RecentLatency(),
    batchBytesMax: 10_000,
    lingerMs: 0,
    backoffMsMin: 1,
    backoffMsMax: 4,
    backfillRateMin: 100_000,
    backfillRateMax: 100_000,
    backfillLatencyMsMax: 1_000,
    keepRejected: async () => {},
    onSettled() {},
    onUnreadable() {},
    onStoreState() {},
    onMissed() {},
  });
  const notices = new BehindNotices({
    replicator,
    buffer: log,
    group: asGroup(store) as BehindNoticesOptions['group'],
    members: 2,
  });
  const read = async (seq: number): Promise<void> => {
    for (let device = 0; device < DEVICES; device++) {
      const reading = { site: 'home', device: `d${device}`, boot: 'b', seq, timeQuality: 'sync' as const };
      const metrics = { temperature: seq };
      await log.append(
        encodeRecord({ type: 'reading', reading: { ...reading, tsMs: 1_800_000_000_000 + seq, metrics } }),
      );
    }
  };
  replicator.start();
  try {
    await read(1);
    await eventually(() => expect(replicator.lacking(DEVICES)).toEqual([]));
    isFull = true;
    await read(2);
    await eventually(() => expect(replicator.lacking(2 * DEVICES)).toEqual([0]));
    await notices.look();
    await notices.look();
    const all = Array.from({ length: DEVICES }, () => 2);
    await eventually(async () => {
      for (const url of group.urls) expect(await countsIn(url)).toEqual(all);
    });
    isFull = false;
    await eventually(() => expect(replicator.lacking(2 * DEVICES)).toEqual([]));
  } finally {
    await replicator.stop();
    await Promise.all([store, ...stores].map((one) => one.close()));
  }
});
