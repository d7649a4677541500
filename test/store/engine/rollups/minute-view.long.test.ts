import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { linesOf, type ScanRow } from '../../../../store/engine/index.ts';
import { Points } from '../../../../store/engine/points.ts';
import { Reserve } from '../../../../store/engine/reserve.ts';
import { sweep } from '../../../support/tier.ts';
import {
  ALL,
  course,
  DAY,
  expectedRollups,
  HOUR,
  keyOf,
  MINUTE,
  type Reading,
  SiteStore,
  START_MS,
} from './site-store.ts';

let store: SiteStore;
beforeEach(async () => {
  store = await new SiteStore().open();
  store.time.advance(MINUTE);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await store.close();
});

const old = course('pump', START_MS - 20 * DAY, START_MS, 7 * MINUTE);
const readingIn = (policy: string, site = store) => site.engine.database('db')?.policy(policy)?.measurement('reading');
const written = () => readingIn('1m')!.indexedRows!();

async function rolledUp(readings: readonly Reading[]): Promise<void> {
  await store.write(readings);
  await store.rollUp();
}

/** Returns the rows read from now on, by policy. */
function countRows(): Record<string, number> {
  const [rows, { runs }] = [{} as Record<string, number>, Points.prototype];
  vi.spyOn(Points.prototype, 'runs').mockImplementation(function* (this: Points, measurement, ...rest) {
    for (const run of runs.call(this, measurement, ...rest)) {
      rows[measurement.policy.name] = (rows[measurement.policy.name] ?? 0) + run.to - run.from;
      yield run;
    }
  });
  return rows;
}

it('writes hardly any minutes until their readings expire, and reports that work', async () => {
  await rolledUp(old);
  expect(written()).toBeLessThanOrEqual(20);
  await store.keep('autogen', 5);
  await store.expire();
  expect(store.readings).toBe(old.length);
  const progress = vi.fn();
  await store.rollUp(false, progress);
  await store.expire();
  expect(progress).toHaveBeenCalledWith(8, 16, 'days');
  expect(store.readings).toBe(old.filter(([, atMs]) => atMs > START_MS - 5 * DAY).length);
  expect(written()).toBeLessThan(0.8 * old.length);
  expect(store.rollups('1m')).toEqual(expectedRollups(old, MINUTE));
});

it('keeps the minutes over a restart after a delete during the first run', async () => {
  const pump = course('pump', START_MS - 5 * HOUR, START_MS, 7 * MINUTE);
  await store.write(pump);
  const running = store.rollUp();
  while (readingIn('1m') === undefined) await new Promise(setImmediate);
  await Promise.all([store.delete(keyOf('pump'), START_MS - 5 * HOUR, START_MS - 4 * HOUR - 1), running]);
  await store.open();
  const left = pump.filter(([, atMs]) => atMs >= START_MS - 4 * HOUR);
  expect(store.rollups('1m')).toEqual(expectedRollups(left, MINUTE));
});

// The last column is the share of disk space that may remain once only rollups are left. It is highest for readings with no jitter, which
// compress best, and with at most one reading a minute, where a minute rollup saves nothing.
it.each([
  [10, 0, 0.7],
  [30, 0, 0.9],
  [60, 0, 1],
  [300, 0, 1],
  [60, 50, 0.8],
  [300, 50, 0.9],
])('expires readings every %i s, up to %i ms late, keeping %f of the space [full]', async (everyS, lateMs, share) => {
  const random = seededRandom('space');
  let tenths = 200;
  const readings = course('pump', START_MS - 40_000 * everyS * 1_000, START_MS, everyS * 1_000).map(
    ([device, atMs]): Reading => {
      tenths += random.below(5) - 2;
      return [device, atMs + random.below(lateMs + 1), tenths / 10];
    },
  );
  await rolledUp(readings);
  await store.expire();
  const { chunkBytes } = store.engine.stats();
  await store.keep('autogen', 1 / 8);
  await store.rollUp();
  await store.expire();
  expect(store.readings).toBeLessThan(1_100);
  // Where rollups save no space, allow 12 KiB extra: the same values may be split into more chunks, each with its own headers.
  const headerBytes = share === 1 ? 12 * 1024 : 0;
  expect(store.engine.stats().chunkBytes).toBeLessThan(share * chunkBytes + headerBytes);
  expect([...store.rollups('1m')].join('\n')).toBe([...expectedRollups(readings, MINUTE)].join('\n'));
});

it('serves the minutes of a dense series without its readings', async () => {
  const dense = course('fan', START_MS - 2 * HOUR, START_MS, 2_000);
  await rolledUp(dense);
  const rows = countRows();
  expect(store.rollups('1m')).toEqual(expectedRollups(dense, MINUTE));
  expect(rows).toEqual({ '1m': 120 });
});

it('leaves the checker nothing, also after a late reading, a dropped device and a new retention', async () => {
  await rolledUp([...old, ...course('fan', START_MS - 9 * DAY, START_MS, HOUR)]);
  const rows = countRows();
  await rolledUp([['pump', START_MS - 3 * DAY + 1, 7]]);
  expect(rows['autogen']).toBeLessThan(30);
  await store.engine.dropSeries('db', 'reading', [{ key: keyOf('fan') }]);
  await store.keep('autogen', 30);
  await store.open();
  for (const rollup of readingIn('autogen')!.rollups()) {
    expect(rollup.pending()).toEqual([]);
    expect(rollup.verified().some(([fromMs, toMs]) => fromMs <= old[0]![1] && toMs >= START_MS)).toBe(true);
  }
});

it.each(['1m', '1h'] as const)(
  'keeps a fuller or unfounded rollup in %s, but does not use it for readings',
  async (level) => {
    await rolledUp(old);
    const places = [
      ['pump', START_MS - 13 * DAY],
      ['gone', START_MS - DAY],
    ] as const;
    await store.writeLines(
      places.map(([name, ms]) => `${keyOf(name)} t_sum=99,t_count=99i,t_min=1,t_max=1,t_last=1 ${ms}`),
      level,
    );
    await store.rollUp();
    const { verified } = readingIn('autogen')!
      .rollups()
      .find((one) => one.level === level)!;
    for (const [name, ms] of places) {
      expect(store.rollups(level).get(`${keyOf(name)} ${ms}`)).toEqual([99, 99, 1, 1, 1]);
      expect(verified().filter(([fromMs, toMs]) => fromMs <= ms && ms < toMs)).toEqual([]);
    }
  },
);

it('does not store copied minutes that the readings give', async () => {
  await rolledUp(old);
  const minutes = readingIn('1m')!;
  const fields = [...minutes.fields.values()];
  const body = Buffer.from(linesOf(keyOf('pump'), fields, minutes.page(minutes.series()[0]!, fields, ALL)));
  const outcome = await store.engine.write({ database: 'db', policy: '1m', body, stampUnitNs: 1n });
  expect(outcome).toMatchObject({ stored: old.length, dropped: 0 });
  await store.open();
  expect(written()).toBeLessThan(old.length / 10);
  expect(store.rollups('1m')).toEqual(expectedRollups(old, MINUTE));
});

it.each([
  ['another default policy', () => store.engine.createPolicy('db', 'new', { isDefault: true })],
  ['dropping the policy of the readings', () => store.engine.dropPolicy('db', 'autogen')],
  ['dropping the hours', () => store.engine.dropPolicy('db', '1h')],
])('keeps the minutes after %s', async (_, change) => {
  await rolledUp(old);
  await change();
  await store.open();
  expect(store.rollups('1m')).toEqual(expectedRollups(old, MINUTE));
});

it('expires the oldest readings first, and keeps those whose minutes do not fit', async () => {
  await rolledUp(old);
  await store.keep('autogen', 5);
  const fillDisk = (days: number) => days === 8 && vi.spyOn(Reserve.prototype, 'freeBytes').mockResolvedValue(0);
  await expect(store.rollUp(false, fillDisk)).rejects.toMatchObject({ code: 'DISK_FULL' });
  expect(store.readings).toBe(old.filter(([, atMs]) => atMs >= START_MS - 12 * DAY).length);
  expect(store.rollups('1m')).toEqual(expectedRollups(old, MINUTE));
});

/** Reads all minute rollups in short pages, newest first. */
function paged(site: SiteStore): Map<string, unknown[]> {
  const [minutes, found] = [readingIn('1m', site), new Map<string, unknown[]>()];
  for (const series of minutes?.series() ?? []) {
    const range = { ...ALL, descending: true, rowsMax: 97 };
    const next = (): ScanRow[] => minutes!.page(series, [...minutes!.fields.values()], range);
    for (let rows = next(); rows.length > 0; rows = next())
      for (const [ns, ...values] of rows) {
        found.set(`${series.key} ${ns / 1_000_000n}`, ns <= range.toNs ? values : []);
        range.toNs = ns - 1n;
      }
  }
  return found;
}

it('equals eager rollups through late readings, deletes, changes of retention and kills [full]', async () => {
  const range = { device: fc.constantFrom('a', 'b'), agoS: fc.nat(12 * 3_600), lengthS: fc.nat(5 * 3_600) };
  const step = fc.oneof(
    {
      weight: 3,
      arbitrary: fc.record({
        do: fc.constant('write'),
        ...range,
        everyMs: fc.constantFrom(4_900, 7_000, 59_000, 430_000),
      }),
    },
    fc.record({ do: fc.constantFrom('delete', 'erase'), ...range }),
    fc.record({ do: fc.constantFrom('keep', 'wait', 'kill'), hours: fc.constantFrom(0, 3, 6) }),
    fc.record({ do: fc.constantFrom('keep', 'kill', 'expire', 'flush'), hours: fc.constantFrom(3, 9) }),
    { weight: 2, arbitrary: fc.record({ do: fc.constant('check') }) },
  );
  const property = fc.property(fc.array(step, { minLength: 15, maxLength: 25 }), async (steps) => {
    const site = await new SiteStore().open();
    site.time.advance(MINUTE);
    const model = new Map<string, Reading>();
    // The test changes readings only from `intactMs` on. Earlier readings may have expired, so their rollups could not be recomputed.
    let [intactMs, keepMs] = [0, 0];
    try {
      for (const one of [...steps, { do: 'check' } as const]) {
        const nowMs = site.time.wallMs() - MINUTE;
        if (keepMs > 0) intactMs = Math.max(intactMs, nowMs - keepMs + HOUR);
        if ('device' in one) {
          const { device } = one;
          const fromMs = Math.max(intactMs, nowMs - 1_000 * (one.agoS + 1));
          const toMs = Math.min(nowMs, fromMs + 1_000 * (one.lengthS + 1));
          if (one.do === 'write') {
            const readings = course(device, fromMs, toMs, one.everyMs);
            for (const reading of readings) model.set(`${device} ${reading[1]}`, reading);
            await site.write(readings);
            continue;
          }
          for (const [key, [name, atMs]] of model)
            if (name === device && atMs >= fromMs && atMs < toMs) model.delete(key);
          await (one.do === 'delete' ? site.delete(keyOf(device), fromMs, toMs - 1) : site.erase(device, fromMs, toMs));
        } else if (one.do === 'check') {
          await site.rollUp();
          const expected = [MINUTE, MINUTE, HOUR].map((bucketMs) => expectedRollups([...model.values()], bucketMs));
          const found = [site.rollups('1m'), paged(site), site.rollups('1h')];
          expect(found.map(Object.fromEntries)).toEqual(expected.map(Object.fromEntries));
        } else if (one.do === 'keep' || one.do === 'wait') {
          await site.rollUp();
          if (one.do === 'wait') site.time.advance(one.hours * HOUR);
          else [keepMs] = [one.hours * HOUR, await site.keep('autogen', one.hours / 24)];
        } else if (one.do === 'kill') await site.killDuringRun(one.hours / 3);
        else await (one.do === 'flush' ? site.engine.check() : site.expire());
      }
    } finally {
      await site.close();
    }
  });
  await fc.assert(property, {
    numRuns: Number(process.env['LATTICE_RUNS'] ?? sweep(12, 100)),
    seed: 1,
    endOnFailure: true,
  });
});
