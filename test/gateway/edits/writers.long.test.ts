import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { COUNT_DELETED, storeTargetSchema } from '../../../core/clients/store-client/index.ts';
import { ALL_TIME, digestOf } from '../../../core/history/index.ts';
import { type Deletion, editedStores } from '../../../gateway/edits/index.ts';
import { unkeptRanges } from '../../../gateway/edits/queries.ts';
import { eventually } from '../../support/eventually.ts';
import { HOUR_MS } from '../../support/fake-clock.ts';
import { sweep } from '../../support/tier.ts';
import { startPipeline } from '../pipeline/feed/support.ts';
import { embeddedStore, NOW_MS, wrongSite } from '../pipeline/retime/site.ts';
import { memoryLog } from './memory-log.ts';

const SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const PAST_MS = NOW_MS - 1_000 * HOUR_MS;

/** A gateway's pipeline and a real store. The test acts as the leader, which applies the edits to the store. */
async function setUp(wrongByMs: number, isCutOff = () => false) {
  const store = await embeddedStore();
  const [site, edits] = [wrongSite(wrongByMs, [store]), memoryLog('home')];
  const [edited] = editedStores({ store: storeTargetSchema.parse(store.target), copies: [] }, { clock: systemClock });
  onTestFinished(() => edited!.close());
  const work = { site: 'home', signal: new AbortController().signal, onProgress() {}, limitMsOf: () => ALL_TIME.toMs };
  const test = {
    site,
    edits,
    store,
    gateway: await site.start({ edits, isCutOff }),
    drained: () =>
      eventually(async () => {
        expect((await test.gateway.status()).counts.queued).toBe(0);
        expect(test.gateway.readings.retimer.problems()).toEqual([]);
      }),
    send(device: string, reading: Record<string, number>, kind = 'state'): void {
      site.advance();
      const { ts = 0, ...values } = reading;
      const pack = Object.entries(values).map(([n, v]) => ({ n, v, t: ts / 1_000 }));
      site.origin.publish([kind === 'backfill' ? pack : reading], { receivedMs: site.now(), device, kind });
    },
    async delete(selection: Partial<Deletion>): Promise<void> {
      site.advance();
      const times = { atMs: site.now(), fromMs: 0, toMs: site.now() + 1 };
      await edits.add({ kind: 'delete', summary: '', devices: ['*'], ...times, ...selection }, 'g1');
    },
    async rename(own: string, from: string, to: string): Promise<void> {
      const rest = { summary: '', by: '', firstMs: 0, atMs: site.now() };
      await edits.add({ kind: 'rename', from, to, names: [[own, to]], ...rest }, 'g1');
    },
    async apply(isFinal = true): Promise<void> {
      await test.drained();
      for (const edit of edits.unfinished) {
        await eventually(() => edited!.apply(edit, work));
        if (isFinal) edits.setStatus(edit.id, { state: 'done' });
      }
    },
    async has(rows: unknown[][], deleted: number, message = ''): Promise<void> {
      await eventually(async () => {
        const [series] = await store.client.query('SELECT device, a, b FROM reading');
        expect((series?.values ?? []).map(String).sort(), message).toEqual(rows.map(String).sort());
        expect((await store.client.query(COUNT_DELETED))[0]?.values[0]?.[2] ?? 0, message).toBe(deleted);
      });
    },
  };
  await test.drained();
  return test;
}

it.each(sweep([0], [0, 1, 2]).map((at) => 3 * SEED + at))(
  'stores what a model predicts, with seed %i',
  async (seed) => {
    const random = seededRandom(seed);
    const pick = <T>(...choices: T[]): T => choices[random.below(choices.length)]!;
    const test = await setUp(pick(-3, 3) * HOUR_MS);
    const { site, edits } = test;
    site.origin.losesCommits = true;
    let model: { own: string; atMs: number; hasTs?: boolean; a: number | null; b: number | null }[] = [];
    const names: Record<string, string> = { d1: 'd1', d2: 'd2' };
    const values = () => ({ a: pick(1, 2, 85), b: pick(3, 4) });
    let [deleted, steps] = [0, 0];
    const trace: string[] = [];
    const actions: Record<string, (own: string) => unknown> = {
      publish(own) {
        for (const each of [values(), values(), values()]) {
          test.send(own, each);
          model.push({ own, atMs: site.now(), ...each });
        }
      },
      backfill(own) {
        const [ts, each] = [PAST_MS + trace.length * 1_000, values()];
        test.send(own, { ts, ...each }, 'backfill');
        model.push({ own, atMs: ts, hasTs: true, ...each });
      },
      async delete(own) {
        const fromMs = pick(0, 0, site.now() - 8_000);
        const what = pick<Partial<Deletion>>({}, { metrics: ['a'], above: 80 }, { metrics: ['b'] });
        await test.delete({ devices: [names[own]!], fromMs, ...what });
        for (const row of model.filter((one) => one.own === own && one.atMs >= fromMs)) {
          if (!what.metrics || (what.above && row.a === 85)) row.a = null;
          if (!what.above) row.b = null;
          if ((row.a ?? row.b) === null) deleted++;
        }
        model = model.filter(({ a, b }) => a ?? b);
      },
      async rename(own) {
        await test.rename(own, names[own]!, `n${trace.length}`);
        names[own] = `n${trace.length}`;
      },
      async step() {
        if (++steps > 3) return;
        const byMs = pick(-3, 3, 5) * HOUR_MS;
        site.step(byMs);
        for (const row of model) if (!row.hasTs) row.atMs += byMs;
        await test.drained();
      },
      /** Another gateway takes over, and reads the whole journal again. */
      async takeOver() {
        await test.gateway.stop();
        test.gateway = await site.start({ edits });
        await test.drained();
      },
      pass: () => test.apply(false),
      async finish() {
        await test.apply();
        await eventually(() => expect(test.gateway.readings.retimer.isSettled).toBe(true));
        await test.has(
          model.map(({ own, atMs, a, b }) => [atMs, names[own], a, b]),
          deleted,
          trace.join(', '),
        );
      },
    };
    const chosen = Array.from({ length: 25 }, () => pick('publish', 'publish', 'delete', ...Object.keys(actions)));
    for (const name of [...chosen, 'finish', 'step', 'takeOver', 'finish']) {
      const own = pick('d1', 'd2');
      trace.push(`${name} ${own}`);
      await actions[name]!(own);
    }
  },
);

it('counts a reading once although a buffer brings it back between two passes', async () => {
  const test = await setUp(0);
  const point = {
    measurement: 'reading',
    tags: { device: 'd1', site: 'home' },
    fields: { a: 1, tq: 'none' },
    timeNs: 1n,
  };
  await test.delete({});
  for (const isFinal of [false, true]) {
    await test.store.client.write([point]);
    await test.apply(isFinal);
  }
  await test.has([], 1);
});

it('edits the old part of the buffer that a new store receives', async () => {
  const test = await setUp(0);
  for (const device of ['d1', 'd2']) test.send(device, { ts: PAST_MS, a: 1, b: 2 });
  await test.drained();
  await test.delete({ devices: ['d1'] });
  await test.rename('d2', 'd2', 'new');
  test.send('d1', { ts: PAST_MS + 1, a: 3 }, 'backfill');
  await test.apply();
  await test.gateway.stop();
  const { client } = await embeddedStore();
  await startPipeline(test.site.origin, [client], { dataDir: test.gateway.dataDir, edits: test.edits });
  test.store.client = client;
  await test.has(
    [
      [PAST_MS, 'new', 1, 2],
      [PAST_MS + 1, 'd1', 3, null],
    ],
    1,
  );
});

it('keeps a resent reading deleted, but stores a corrected or backfilled one', async () => {
  const test = await setUp(0);
  const at = (index: number, a = 1) => ({ ts: PAST_MS + index, a, b: 2 });
  for (const reading of [at(0), at(1), at(2), at(3, 85)]) test.send('d1', reading);
  await test.drained();
  await test.delete({ toMs: PAST_MS + 3 });
  await test.delete({ metrics: ['a'], above: 80 });
  await test.apply();
  for (const reading of [at(0), at(1, 5), at(3, 85)]) test.send('d1', reading);
  test.send('d1', at(2), 'backfill');
  await test.drained();
  await test.has(
    [5, 1, null].map((a, index) => [PAST_MS + index + 1, 'd1', a, 2]),
    3,
  );
});

it('applies the edits since a dead letter arrived when it is replayed', async () => {
  const test = await setUp(0);
  const { client } = test.store;
  const write = client.writeReadings!;
  client.writeReadings = async (_, indexes) => ({
    rejected: Array.from(indexes, (_, index) => ({ index, reason: 'no' })),
  });
  const futureMs = NOW_MS + HOUR_MS;
  for (const ts of [PAST_MS, futureMs]) test.send('d1', { ts, a: 85, b: 1 });
  await eventually(() => expect(test.gateway.readings.delivery.letters.size).toBe(2));
  client.writeReadings = write;
  test.site.advance(2 * HOUR_MS);
  await test.delete({ devices: ['d1'], metrics: ['a'] });
  await test.rename('d1', 'd1', 'new');
  await test.apply();
  await test.gateway.readings.delivery.replayLetters('all');
  await test.has(
    [PAST_MS, futureMs].map((ts) => [ts, 'new', null, 1]),
    0,
  );
});

it('recognizes a resend under each later name of its device', async () => {
  const test = await setUp(0);
  const readings = [0, 1].map((at) => ({ ts: test.site.now() + 1_000 + at, a: 1, b: 2 }));
  for (const reading of readings) test.send('d1', reading);
  await test.drained();
  await test.delete({ devices: ['d1'], toMs: readings[1]!.ts });
  await test.rename('d1', 'd1', 'mid');
  await test.delete({ devices: ['mid'], metrics: ['a'] });
  await test.rename('d1', 'mid', 'new');
  await test.rename('d2', 'd2', 'd1');
  await test.apply();
  for (const reading of readings) test.send('d1', reading);
  test.send('d2', readings[0]!);
  await test.drained();
  expect((await test.gateway.status()).counts).toMatchObject({ stored: 5, overwritten: 2 });
  await test.has(
    [
      [readings[0]!.ts, 'd1', 1, 2],
      [readings[1]!.ts, 'new', null, 2],
    ],
    1,
  );
});

it('recognizes a resend by its values before calibration', () => {
  const digest = digestOf({ a: 1, b: 2 });
  expect(digestOf({ a: 6, 'a~raw': 1, b: 2 })).toBe(digest);
  expect(digestOf({ 'a~raw': 1, b: 2, unavailable: 'a' })).toBe(digest);
  expect(digestOf({ a: 1, 'a~raw': 6, b: 2 })).not.toBe(digest);
});

it('counts the first backfill onto a deleted timestamp as a new point, also with a slow store', async () => {
  const test = await setUp(0);
  for (const ts of [PAST_MS, PAST_MS + 1]) test.send('d1', { ts, a: 1, b: 2 });
  await test.drained();
  await test.delete({ toMs: PAST_MS + 1 });
  await test.delete({ metrics: ['b'] });
  await test.apply();
  const query = test.store.client.query.bind(test.store.client);
  test.store.client.query = (...args) => delay(systemClock, 130).then(() => query(...args));
  for (const ts of [PAST_MS, PAST_MS, PAST_MS + 1]) test.send('d1', { ts, a: 3 }, 'backfill');
  await test.drained();
  await test.has(
    [PAST_MS, PAST_MS + 1].map((ts) => [ts, 'd1', 3, null]),
    1,
  );
  expect((await test.gateway.status()).counts).toMatchObject({ stored: 5, overwritten: 2 });
});

it('keeps a backfill that a cut-off gateway took after a deletion of which it had not learned', async () => {
  const test = await setUp(0, () => true);
  test.send('d1', { ts: PAST_MS, a: 1, b: 1 }, 'backfill');
  test.site.advance();
  const atMs = test.site.now();
  test.send('d1', { ts: PAST_MS + 1_000, a: 2, b: 2 }, 'backfill');
  await test.drained();
  await test.delete({ atMs });
  await test.apply();
  const kept = [[PAST_MS + 1_000, 'd1', 2, 2]];
  await test.has(kept, 1);
  expect(await unkeptRanges(test.store.client, `"device" = 'd1'`, { fromMs: 0, toMs: atMs, atMs })).toEqual([
    { fromMs: 0, toMs: PAST_MS + 1_000 },
    { fromMs: PAST_MS + 1_001, toMs: atMs },
  ]);
  await test.delete({ metrics: ['b'] });
  await test.apply();
  await test.has([[PAST_MS + 1_000, 'd1', 2, null]], 1);

  // Replays the gateway's disk buffer into an empty store, which stands for one that was unreachable. It must end up with the same rows.
  await test.gateway.stop();
  const { client } = await embeddedStore();
  await startPipeline(test.site.origin, [client], { dataDir: test.gateway.dataDir, edits: test.edits });
  test.store.client = client;
  await test.has([[PAST_MS + 1_000, 'd1', 2, null]], 1);
});
