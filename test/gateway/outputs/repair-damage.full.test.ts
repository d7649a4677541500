import { cpSync } from 'node:fs';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { bucketStart, type Clock, DAY_MS, systemClock } from '../../../core/base/time/index.ts';
import { StoreRemote } from '../../../core/clients/store-client/remote.ts';
import { type RepairSide, repair, repairSide, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { startStore } from '../../../store/index.ts';
import { spoilFirstChunk } from '../../store/damage-support.ts';
import { filesOf, linesOf, READINGS, type Reading, writeSealedMonths, zeroSector } from '../../store/sealed-months.ts';
import { PASSWORD, sendLines, storeConfig, tempFolder, USERNAME } from '../../store/servers.ts';
import { firstOf } from '../../support/tier.ts';

const LOGIN = { username: USERNAME, password: PASSWORD };
const DAY_AGO_MS = bucketStart(Date.now(), DAY_MS) - DAY_MS;
/** Repair rests for as long as it has worked, which is no time on this clock. */
const clock: Clock = Object.assign(Object.create(systemClock), { monotonicMs: () => 0 });
const sealed = tempFolder();
beforeAll(async () => void (await writeSealedMonths(sealed.path)));
afterAll(sealed.remove);

/** Starts an empty store, or with `prepare`, a copy of the sealed months. */
async function start(prepare?: (dataDir: string) => unknown) {
  const { path, remove } = tempFolder();
  if (prepare) cpSync(sealed.path, path, { recursive: true });
  prepare?.(path);
  const service = await startStore(await storeConfig(path), { clock: systemClock, log: pino({ level: 'silent' }) });
  const { url } = service.detail;
  const side = repairSide(storeTargetSchema.parse({ url, ...LOGIN }), { clock: systemClock }) as RepairSide;
  onTestFinished(() => side.close().then(service.stop).then(remove));
  return Object.assign(side, {
    path,
    url,
    add: (readings: Reading[]) => sendLines(url, 'lattice', linesOf(readings, 'test')),
    flush: () => new StoreRemote(url, 'lattice', LOGIN).ask('POST', '/store/check'),
    values: async (what = 'temperature FROM reading') =>
      (await side.query(`SELECT ${what}`))[0]?.values.map(([, value]) => value) ?? [],
  });
}

const run = (from: RepairSide, to: RepairSide, options: object = { isDefaultOnly: true }) =>
  repair(from, to, { clock, signal: new AbortController().signal, span: [0, Date.now()], ...options });

it.each([0.1, 0.7])('copies every reading past unnoticed damage at %d of the hour rollups', async (share) => {
  const [from, to] = [await start(() => {}), await start()];
  zeroSector(from.path, '1h', share);
  await run(from, to);
  expect((await to.values()).length).toBe(READINGS);
});

it.each(
  firstOf([
    [0.05, 0.6],
    [0.4, 0.9],
  ]),
)('restores two stores from each other, with damage at %d and %d of their readings', async (...shares) => {
  const [one, other] = [await start((dir) => zeroSector(dir, 'autogen', shares[0])), await start(() => {})];
  zeroSector(other.path, 'autogen', shares[1]);
  for (const [from, to] of [
    [one, other],
    [other, one],
  ] as const) {
    expect((await run(from, to)).copied).toBeGreaterThan(0);
    expect((await to.values()).length).toBe(READINGS);
  }
});

it('copies a reading into an hour in which the target has more, and a dry run only counts it', async () => {
  const [from, to] = [await start(), await start()];
  await from.add([1, 4].map((n) => ['d', DAY_AGO_MS + n, n]));
  await to.add([2, 3, 4].map((n) => ['d', DAY_AGO_MS + n, 10 * n]));
  expect(await run(from, to, { isDryRun: true })).toMatchObject({ copied: 1 });
  expect(await to.values()).toEqual([20, 30, 40]);
  await run(from, to);
  expect(await to.values()).toEqual([1, 20, 30, 40]);
  expect(await run(from, to)).toMatchObject({ differed: 0, copied: 0 });
});

it('does not spread the older values that a lost chunk had replaced', async () => {
  const [damaged, intact] = [await start(), await start()];
  for (const salt of [0, 0.5])
    for (const store of [damaged, intact]) {
      await store.add(Array.from({ length: 300 }, (_, n) => ['d', DAY_AGO_MS + n, salt + ((n * n) % 101)]));
      await store.flush();
    }
  const newer = await intact.values();
  spoilFirstChunk(filesOf(damaged.path, 'autogen').at(-1) as string);
  expect((await damaged.values())[0]).toBe(0);
  await run(damaged, intact);
  await run(intact, damaged);
  for (const store of [intact, damaged]) expect(await store.values()).toEqual(newer);
});

it('never replaces a rollup with one of fewer readings', async () => {
  const [fewer, more] = [await start(), await start()];
  for (const [store, count] of [
    [fewer, 1],
    [more, 4],
  ] as const) {
    await store.query('CREATE RETENTION POLICY "1h" ON lattice DURATION INF REPLICATION 1');
    const line = `reading,device=d t_count=${count},t_sum=${5 * count} ${DAY_AGO_MS}000000`;
    await sendLines(store.url, 'lattice', line, {}, { rp: '1h' });
  }
  await run(fewer, more, {});
  await run(more, fewer, {});
  for (const store of [more, fewer]) expect(await store.values('t_sum FROM "1h".reading')).toEqual([20]);
});
