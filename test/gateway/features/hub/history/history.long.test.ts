import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../../../core/base/time/units.ts';
import { digestOf } from '../../../../../core/hub/history.ts';
import { newPlan } from '../../../../../gateway/features/uplink/history/reconciler.ts';
import { startEmbedded, type TestServer } from '../../../../store/servers.ts';
import { SEED } from '../../../../support/seed.ts';
import { runModel } from './model.ts';
import { type Engine, type Pair, pairOf, reading, START_MS } from './pair.ts';

let server: TestServer;
let engine: Engine;
beforeAll(async () => {
  server = await startEmbedded();
  engine = { driver: 'embedded', url: server.url };
});
afterAll(() => server.stop());

const POINTS = ['a', 'b'].flatMap((name, t) => [1, 2, 3].map((ms) => reading(name, START_MS + ms, { t })));

async function synced(): Promise<Pair> {
  const pair = await pairOf(engine, engine);
  await pair.site.write(POINTS);
  pair.nowMs += HOUR_MS;
  await pair.round();
  await pair.expectAtHub(POINTS);
  return pair;
}

it.each([0, 1].map((at) => 4 * SEED + at))('makes the hub equal the site, seed %i [full]', async (seed) =>
  runModel(await pairOf(engine, engine, seed % 4 === 0 ? [engine] : []), seed, 30),
);

it('has a digest that covers names, timestamps and text, in any order', () => {
  const variants = [
    reading('a', 1, { s: 'x' }),
    reading('b', 1, { s: 'x' }),
    reading('a', 2, { s: 'x' }),
    reading('a', 1, { s: 'y' }),
  ];
  expect(new Set(variants.map((point) => digestOf([point], false)[0])).size).toBe(4);
  expect(digestOf(variants.slice(1), false)).toEqual(digestOf(variants.slice(1).reverse(), false));
});

it('keeps what the site has lost, reports it, and stops resending', async () => {
  const pair = await synced();
  await pair.site.store.query(`DELETE FROM reading WHERE time >= ${START_MS + 2}ms`);
  await pair.edit({ kind: 'rename', from: 'a', to: 'c' });
  await pair.edit({ kind: 'rename', from: 'c', to: 'a' });
  for (let round = 0; round < 3; round++) await pair.round();
  await pair.expectAtHub(POINTS);
  expect(pair.plan.differing).toEqual([[START_MS, START_MS + HOUR_MS]]);
  pair.sent.length = 0;
  for (let round = 0; round < 3; round++) await pair.round();
  expect(pair.sent).not.toContain('write');
});

it('sends no deletion from before the site connected', async () => {
  const pair = await synced();
  await pair.edit({ kind: 'delete', devices: ['*'] });
  pair.plan = { ...newPlan('new', ++pair.nowMs, 'home', pair.log), fromMs: 0, due: [[0, 9e12]] };
  await pair.round();
  await pair.expectAtHub(POINTS);
});

it('does not repeat a rename on a reused name', async () => {
  const pair = await synced();
  const saved = structuredClone(pair.plan);
  await pair.edit({ kind: 'rename', from: 'a', to: 'c' });
  await pair.edit({ kind: 'rename', from: 'b', to: 'a' });
  await pair.round();
  const renamed = await pair.site.read();
  await pair.site.store.query('DELETE FROM reading');
  pair.plan = saved;
  await pair.round();
  await pair.expectAtHub(renamed);
});

it('sends earlier history only on request, and in pages', async () => {
  const pair = await synced();
  const fields = Object.fromEntries(Array.from({ length: 30 }, (_, at) => [`m${at}`, at]));
  const earlier = Array.from({ length: 1_700 }, (_, at) => reading('a', START_MS - 400 * DAY_MS + at * 1_000, fields));
  await pair.site.write(earlier);
  await pair.round();
  await pair.expectAtHub(POINTS);
  pair.plan.fromMs = 0;
  await pair.round();
  expect(await pair.hub.read()).toHaveLength(1_706);
  expect(pair.plan).toMatchObject({ resent: 1_706, differing: [] });
});

it('sums a bounded part of a long history in each round, and finds a change in any day', async () => {
  const pair = await pairOf(engine, engine);
  const today = Math.floor(START_MS / DAY_MS);
  const counts = new Map(Array.from({ length: 1_000 }, (_, ago) => [(today - ago) * DAY_MS, 100_000]));
  let daysRead = 0;
  // Makes the site's store act like an external store, which has no hashes.
  vi.spyOn(pair.site.archive, 'hashes').mockResolvedValue({ spans: [], byDay: new Map() });
  vi.spyOn(pair.site.archive, 'days').mockImplementation(async (_, [fromMs, toMs], call) => {
    const found = [...counts].filter(([ms]) => ms >= fromMs && ms < toMs);
    if (call === 'sum') daysRead += found.length;
    return new Map(found);
  });
  pair.plan.fromMs = 0;
  await pair.reconciler().beginRound(START_MS, true);
  expect(pair.plan.days).toHaveLength(1_000);
  for (const ago of [999, 400]) {
    const dayMs = (today - ago) * DAY_MS;
    counts.set(dayMs, 100_001);
    pair.plan.due = [];
    for (let round = 0; round < 20; round++) {
      daysRead = 0;
      await pair.reconciler().beginRound(START_MS);
      expect(daysRead).toBeLessThan(60);
    }
    expect(pair.plan.due.filter(([ms]) => ms < START_MS - 5 * DAY_MS)).toEqual([[dayMs, dayMs + DAY_MS]]);
  }
});

it('sums only the days whose hash has changed', async () => {
  const pair = await pairOf(engine, engine);
  const timeOf = (ago: number): number => START_MS - ago * DAY_MS;
  await pair.site.write(Array.from({ length: 100 }, (_, ago) => reading('a', timeOf(2 * ago + 2), { t: 1 })));
  pair.plan.fromMs = 0;
  await pair.reconciler().beginRound(START_MS, true);
  const queries = vi.spyOn(pair.site.archive, 'days');
  // A new reconciler has only the plan, as after a restart.
  const reconciler = pair.reconciler();
  const round = async () => {
    queries.mockClear();
    pair.plan.due = [];
    await reconciler.beginRound(START_MS);
    const due = pair.plan.due.filter(([fromMs, toMs]) => toMs - fromMs >= DAY_MS);
    const summed = queries.mock.calls.flatMap(([, span, call]) => (call === 'sum' && span[0] < span[1] ? [span] : []));
    expect(summed.reverse()).toEqual(due);
    return due.map(([ms]) => Math.floor((START_MS - ms) / DAY_MS));
  };
  expect(await round()).toEqual([]);
  await pair.site.write([reading('a', timeOf(150), { t: 2 }), reading('b', timeOf(31), { t: 1 })]);
  expect(await round()).toEqual([150, 31]);
  expect(await round()).toEqual([]);
});

it('sums more readings than one query may read', async () => {
  const small = await startEmbedded({ limits: { queryPointsMax: 50 } });
  onTestFinished(() => small.stop());
  const { site } = await pairOf({ driver: 'embedded', url: small.url }, engine);
  await site.write(Array.from({ length: 240 }, (_, at) => reading('a', START_MS - (at - 1) * HOUR_MS, { t: 2 })));
  await expect(site.store.query('SELECT sum(*) FROM reading GROUP BY time(1d) fill(none)')).rejects.toThrow('limit');
  const days = await site.archive.days({ tags: { site: ['home'] } }, [0, 9e12], 'sum');
  expect([...days.values()]).toEqual(Array(10).fill(48));
});

it("takes the hub's shorter retention for no gap", async () => {
  const pair = await pairOf(engine, engine);
  await pair.hub.store.query(
    `CREATE RETENTION POLICY short ON ${pair.hub.config.database} DURATION 1d REPLICATION 1 DEFAULT`,
  );
  await pair.site.write(POINTS);
  pair.nowMs += HOUR_MS;
  await pair.round();
  expect(pair.plan).toMatchObject({ resent: 0, differing: [], due: [] });
});

it('reports a gap that has expired at the site', async () => {
  const pair = await pairOf(engine, engine);
  await pair.site.store.query(
    `CREATE RETENTION POLICY short ON ${pair.site.config.database} DURATION 1d REPLICATION 1 DEFAULT`,
  );
  pair.nowMs = Date.now();
  await pair.reconciler().noteMissed([START_MS, pair.nowMs - HOUR_MS].map((ms) => [ms, ms + HOUR_MS]));
  await pair.round();
  expect(pair.plan.differing).toEqual([[START_MS, START_MS + HOUR_MS]]);
});

it("keeps a bridge's devices out of a deletion's pattern", async () => {
  const pair = await synced();
  pair.plan.tags.push('barn');
  await pair.site.write([reading('a', START_MS, { t: 9 })], 'barn');
  await pair.round();
  await pair.edit({ kind: 'delete', devices: ['*'] });
  await pair.reconciler().step();
  await pair.expectAtHub([reading('barn..a', START_MS, { t: 9 })]);
});
