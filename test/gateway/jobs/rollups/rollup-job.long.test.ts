import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { addTouched, readPending } from '../../../../gateway/jobs/rollups/book.ts';
import { sweep } from '../../../support/tier.ts';
import { HOUR, MINUTE, RollupBench } from './rollup-bench.ts';

let bench: RollupBench;
let now: number;
beforeEach(async () => {
  bench = await RollupBench.start();
  now = bench.clock.wallMs();
});
afterEach(() => bench.stop());

/** Readings of two devices, 10 s apart by default. Values are multiples of 0.25, so their sums are exact in any order. */
function course(fromMs: number, toMs: number, everyMs = 10_000): [string, number, Record<string, number>][] {
  const readings: [string, number, Record<string, number>][] = [];
  for (let atMs = fromMs; atMs < toMs; atMs += everyMs) {
    const step = atMs / 10_000;
    readings.push(['pump', atMs, { temperature: (step % 97) / 4, power_max: step % 13 }]);
    if (step % 5 !== 0) readings.push(['fan', atMs + 3, { temperature: 2 - (step % 31) / 4 }]);
  }
  return readings;
}

/** Asserts that both rollup levels match the readings for all finished buckets. */
async function expectWhole(): Promise<void> {
  const nowMs = bench.clock.wallMs();
  expect(await bench.stored('1m')).toEqual(bench.expected(MINUTE, nowMs));
  expect(await bench.stored('1h')).toEqual(bench.expected(HOUR, nowMs));
}

describe('rollups', () => {
  it('start with all stored data, skip open windows, and continue with new data', async () => {
    await bench.measure(course(now - 2 * HOUR, now + 4.5 * MINUTE), { isTold: false });
    bench.clock.advance(4.5 * MINUTE);
    await bench.run(1);
    expect((await bench.stored('1m')).size).toBe(2 * 124);
    await expectWhole();
    await bench.measure(course(now + 4.5 * MINUTE, now + 6 * MINUTE));
    bench.clock.advance(1.5 * MINUTE);
    expect(await bench.run(1)).toBe('4 minute rollups, 0 hour rollups');
    await expectWhole();
    expect(await bench.run(1)).toBe('0 minute rollups, 0 hour rollups');
  });

  it('skip nothing when they start with a clock that is behind', async () => {
    await bench.measure(course(now - HOUR, now + 2 * HOUR), { isTold: false });
    await bench.run(1);
    bench.clock.advance(2 * HOUR + 3 * MINUTE);
    await bench.run(1);
    await expectWhole();
    expect((await bench.stored('1m')).size).toBe(2 * 180);
  });

  it('compute the minute and the hour of a late reading again, and no other', async () => {
    await bench.measure(course(now - 3 * HOUR, now));
    bench.clock.advance(3 * MINUTE);
    await bench.run(1);
    await bench.measure([['pump', now - 2.5 * HOUR + 1, { temperature: 1_000 }]]);
    expect(await bench.run(1)).toBe('2 minute rollups, 2 hour rollups');
    await expectWhole();
    const hour = (await bench.stored('1h')).get(`pump/${now - 3 * HOUR}`);
    expect(hour).toMatchObject({ temperature_max: 1_000, temperature_count: 361, power_max_count: 360 });
  });

  it('catch up after hours without a leader', async () => {
    await bench.measure(course(now - MINUTE, now));
    await bench.run(1);
    const hours = sweep(6, 24);
    for (let hour = 0; hour < hours; hour += 6) {
      await bench.measure(course(now + hour * HOUR, now + (hour + 6) * HOUR, 290_000));
    }
    bench.clock.advance(hours * HOUR + 3 * MINUTE);
    await bench.run(2);
    expect((await bench.stored('1h')).size).toBe(2 * (hours + 1));
    await expectWhole();
    expect(await readPending(bench.coordinator, {})).toEqual({ '1m': [], '1h': [] });
  });

  it('are computed in smaller steps when the store cannot answer long queries', async () => {
    await bench.measure(course(now - 2 * HOUR, now - HOUR));
    await bench.measure(course(now - 5 * MINUTE, now));
    bench.clock.advance(3 * MINUTE);
    let refused = 0;
    const job = bench.job({
      async query(statement, signal) {
        const [, from, to] = /time >= (\d+)ms AND time < (\d+)ms GROUP BY time\(1m/.exec(statement) ?? [];
        if (Number(to) - Number(from) <= 8 * MINUTE || from === undefined) return bench.store.query(statement, signal);
        refused++;
        throw new LatticeError('QUERY_LIMIT', 'too long');
      },
      writeFenced: (...write) => bench.store.writeFenced(...write),
    });
    await bench.run(1, job);
    expect(refused).toBeGreaterThan(0);
    await expectWhole();
  });

  it('lose and duplicate nothing when the leader changes after any write of a run', async () => {
    await bench.measure(course(now - 3 * HOUR, now));
    bench.clock.advance(3 * MINUTE);
    let runs = 0;
    for (let isOver = false; !isOver;) {
      const lead = new AbortController();
      const { store } = bench;
      const job = bench.job({
        query: (statement, signal) => store.query(statement, signal),
        // The write succeeds, but the leader loses its leadership before it records the progress.
        writeFenced: (...write) => store.writeFenced(...write).finally(() => ++runs <= 6 && lead.abort()),
      });
      isOver = await bench.run(runs + 1, job, lead.signal).then(
        () => true,
        () => false,
      );
    }
    expect(runs).toBeGreaterThan(6);
    await expectWhole();
  });

  it('of an old leader, delayed by a pause, do not overwrite newer ones', async () => {
    await bench.measure(course(now - 2 * MINUTE, now));
    bench.clock.advance(3 * MINUTE);
    const [reached, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { store } = bench;
    const old = bench.run(
      1,
      bench.job({
        query: (statement, signal) => store.query(statement, signal),
        async writeFenced(...write) {
          reached.resolve();
          await goOn.promise;
          return store.writeFenced(...write);
        },
      }),
    );
    await reached.promise;
    await bench.measure([['pump', now - 1, { temperature: 500 }]]);
    await bench.run(2);
    goOn.resolve();
    await expect(old).rejects.toMatchObject({ code: 'FENCED' });
    await expectWhole();
  });

  it('are unchanged once the store has expired the readings', async () => {
    await bench.measure(course(now - 5 * HOUR, now));
    bench.clock.advance(3 * MINUTE);
    await bench.run(1);
    const before = await bench.stored('1m');
    const lateMs = now - 4 * HOUR;
    // This reading would show up if the minute were recomputed.
    await bench.measure([['pump', lateMs + 1, { temperature: 1_000 }]], { isTold: false });
    await bench.store.query('ALTER RETENTION POLICY "autogen" ON "lattice" DURATION 2h');
    await addTouched(bench.coordinator, 'gateway-1', [[lateMs, lateMs + MINUTE]], {});
    expect(await bench.run(2)).toBe('0 minute rollups, 0 hour rollups');
    expect(await bench.stored('1m')).toEqual(before);
  });
});
