import { afterAll, beforeAll, expect, it } from 'vitest';
import { DAY_MS, digestOf, HOUR_MS } from '../../../../core/hub/history.ts';
import { newPlan } from '../../../../gateway/uplink/history/reconciler.ts';
import { startEmbedded, type TestServer } from '../../../store/servers.ts';
import { SEED } from '../../../support/seed.ts';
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

it.each([0, 1].map((at) => 4 * SEED + at))('makes the hub equal the site, seed %i', async (seed) =>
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
