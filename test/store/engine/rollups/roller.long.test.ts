import * as fc from 'fast-check';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { RollupState } from '../../../../store/engine/rollup-state.ts';
import { DeviceRollups } from '../../../../store/engine/rollups/device-rollups.ts';
import { RollupChecker } from '../../../../store/rollups/checker.ts';
import { cases } from '../../../support/tier.ts';
import { course, DAY, expectedRollups, HOUR, keyOf, MINUTE, type Reading, SiteStore, START_MS } from './site-store.ts';

let store: SiteStore;
beforeEach(async () => {
  store = await new SiteStore().open();
  store.time.advance(MINUTE);
});
afterEach(() => store.close());

function expectRollups(readings: readonly Reading[], site = store): void {
  expect(site.rollups('1m')).toEqual(expectedRollups(readings, MINUTE));
  expect(site.rollups('1h')).toEqual(expectedRollups(readings, HOUR));
}

const old = course('pump', START_MS - 20 * DAY, START_MS, 17 * MINUTE);
const within = (days: number): number => old.filter(([, atMs]) => atMs >= START_MS + MINUTE - days * DAY).length;

it('verifies new hours before a backlog of minutes, and nothing that has expired', async () => {
  await store.keep('autogen', 5);
  // Add the tag `zone`. `rollUp` does not verify series with tags besides device and site, so the background RollupChecker has to.
  await store.writeLines(old.map(([device, atMs]) => `${keyOf(device)},zone=1 t=1 ${atMs}`));
  await store.rollUp();
  const { beginCheck } = RollupState.prototype;
  const checks: { state: RollupState; fromMs: number }[] = [];
  const spy = vi.spyOn(RollupState.prototype, 'beginCheck').mockImplementation(function (this: RollupState, span) {
    if (checks.push({ state: this, fromMs: span[0] }) === 20) checks[0]!.state.noteRolledUp(old.at(-9)![1]);
    beginCheck.call(this, span);
  });
  const checker = new RollupChecker({ engine: store.engine, clock: store.time, log: pino({ level: 'silent' }) });
  await checker.run().finally(() => spy.mockRestore());
  expect(checks.slice(19, 22).map(({ state }) => state.bucketMs)).toEqual([MINUTE, HOUR, MINUTE]);
  expect(checks.filter(({ fromMs }) => fromMs < START_MS - 5 * DAY)).toHaveLength(0);
});

it('recomputes a late stretch only for the devices that sent it', async () => {
  const late = course('fan', START_MS - 2 * DAY, START_MS - DAY, 17 * MINUTE);
  await store.write(old);
  await store.rollUp();
  await store.write(late);
  const { updates } = DeviceRollups.prototype;
  const starts: (number | undefined)[] = [];
  const spy = vi.spyOn(DeviceRollups.prototype, 'updates').mockImplementation(function (this: DeviceRollups, spansOf) {
    return updates.call(this, (series) => {
      starts.push(spansOf(series)[0]?.[0]);
      return spansOf(series);
    });
  });
  await store.rollUp().finally(() => spy.mockRestore());
  expect(starts.map((ms = START_MS) => ms < START_MS - DAY).sort()).toEqual([false, true]);
  expectRollups([...old, ...late]);
});

describe('retention', () => {
  it.each([
    ['before the first run', false],
    ['after it', true],
  ])('keeps what was written %s until it is rolled up', async (_, hasRun) => {
    if (hasRun) await store.rollUp();
    await store.keep('autogen', 5);
    expect(await store.write(old)).toMatchObject({ stored: old.length, dropped: 0 });
    await store.expire();
    await store.open();
    await store.expire();
    expect(store.readings).toBe(old.length);
    await store.rollUp();
    await store.expire();
    expect(store.readings).toBe(within(5));
    expectRollups(old);
    await store.open();
    expect(store.readings).toBe(within(5));
  });

  it('neither counts a second import twice, nor replaces a rollup with a part', async () => {
    await store.keep('autogen', 5);
    const dense = course('fan', START_MS - 9 * DAY, START_MS - 9 * DAY + HOUR, 20_000);
    const [first] = old as [Reading];
    const inNewMinute: Reading = ['pump', first[1] + MINUTE, 500];
    const imports: Reading[][] = [
      [...old, ...dense],
      old,
      dense.slice(0, 100),
      [['pump', first[1] + 1, 99]],
      [inNewMinute],
    ];
    const kept: number[] = [];
    for (const readings of imports) {
      await store.write(readings);
      kept.push((await store.rollUp()).kept);
      await store.expire();
    }
    expect(kept).toEqual([0, 0, 1, 1, 0]);
    expectRollups([...old, ...dense, inNewMinute]);
  });

  it('leaves the rollups of expired readings alone after it has ended', async () => {
    await store.keep('autogen', 5);
    await store.write(old);
    await store.rollUp();
    await store.expire();
    await store.keep('autogen', 0);
    await store.write([['pump', old[0]![1] + 1, 99]]);
    expect(await store.rollUp()).toMatchObject({ kept: 1 });
    expectRollups(old);
  });

  it('gives hours to readings that are older than the minutes, also late ones', async () => {
    await store.keep('1m', 2);
    const late: Reading = ['pump', START_MS - 10 * DAY + 7, 500];
    for (const readings of [old, [late]]) {
      await store.write(readings);
      await store.rollUp();
      await store.expire();
    }
    expect(store.rollups('1h')).toEqual(expectedRollups([...old, late], HOUR));
    expect(store.rollups('1m').size).toBe(within(2));
  });

  it('still refuses other old points, which have no rollups', async () => {
    await store.keep('autogen', 5);
    await store.rollUp();
    const outcome = await store.writeLines([`weather t=1 ${START_MS - 6 * DAY}`]);
    expect(outcome).toMatchObject({ stored: 0, dropReason: 'points beyond retention policy' });
  });

  it('keeps readings whose rollups the store refuses, and says why', async () => {
    // The series limit leaves room for the minute rollups, but not the hour rollups. Series without recent points would be exempt from the
    // limit, but the store counts those only hourly, and here does so before the rollups' series exist.
    await store.open({ seriesMax: 4 });
    await store.writeLines(['one', 'two'].map((name) => `${name} t=1 ${START_MS}`));
    await store.keep('autogen', 5);
    await store.write(old);
    await expect(store.rollUp()).rejects.toMatchObject({ message: expect.stringContaining('series') });
    await store.expire();
    expect(store.readings).toBe(old.length);
    await store.open({});
    await store.rollUp();
    expectRollups(old);
  });
});

describe('a wrong clock', () => {
  beforeEach(async () => {
    await store.keep('autogen', 30);
    await store.keep('1m', 60);
    await store.write(old);
    await store.rollUp();
  });

  async function runFor(hours: number, isTimeDoubtful = false): Promise<void> {
    for (let hour = 0; hour < hours; hour++) {
      store.time.advance(HOUR);
      await store.rollUp(isTimeDoubtful);
    }
    await store.expire();
  }

  it('a year ahead deletes and refuses nothing, however often the store restarts', async () => {
    store.errorMs = 365 * DAY;
    for (let boot = 0; boot < 3; boot++) {
      await store.open();
      await runFor(24);
    }
    expect(await store.writeLines([`event t=1 ${START_MS}`])).toMatchObject({ stored: 1 });
    expect(store.readings).toBe(old.length);
    expectRollups(old);
  });

  it('is trusted once the store has run with it for as long as it jumped', async () => {
    store.errorMs = 12 * DAY;
    await runFor(11 * 24);
    // Despite the wrong clock, the first day's readings have expired, because the store's running time alone makes them too old.
    expect(store.readings).toBe(within(19));
    await runFor(2 * 24);
    expect(store.readings).toBe(within(5));
  });

  it('that only looks ahead, after days without power, does not stop older imports from expiring', async () => {
    store.errorMs = 3 * DAY;
    const imported = course('fan', START_MS - 50 * DAY, START_MS - 49 * DAY, HOUR);
    await store.write(imported);
    expect(await store.rollUp()).toMatchObject({ isTimeTrusted: false });
    expect(store.readings).toBe(old.length);
    expectRollups([...old, ...imported]);
  });

  it.each([
    ['in 1970', HOUR - START_MS],
    ['a year behind', -365 * DAY],
  ])('%s leaves an hour after its correction to move the readings', async (_, errorMs) => {
    store.errorMs = errorMs;
    await store.open();
    const wrong = course('fan', START_MS + errorMs + 90_000, START_MS + errorMs + HOUR, 30_000);
    expect(await store.write(wrong)).toMatchObject({ stored: wrong.length });
    await runFor(3, true);
    store.errorMs = 0;
    store.time.advance(59 * MINUTE);
    await store.rollUp();
    await store.expire();
    expect(store.readings).toBe(old.length + wrong.length);
    const moved = wrong.map(([device, atMs, value]): Reading => [device, atMs - errorMs, value]);
    await store.write(moved);
    await store.delete(keyOf('fan'), wrong[0]![1], wrong.at(-1)![1]);
    await store.rollUp();
    expectRollups([...old, ...moved]);
  });
});

describe('rollups', () => {
  it('merge the series of a device, and follow the removal of one', async () => {
    const atMs = START_MS - HOUR;
    await store.writeLines([
      `reading,device=a,room=x,site=home t=1,n=2i,seq=1i,s="x" ${atMs + 2}`,
      `reading,device=a,room=y,site=home t=3 ${atMs + 1}`,
    ]);
    await store.rollUp();
    expect([...store.rollups('1h')]).toEqual([[`${keyOf('a')} ${atMs}`, [4, 2, 1, 3, 1]]]);
    const fields = store.engine.database('db')?.policy('1h')?.measurement('reading')?.fields;
    expect([...fields!.keys()].filter((name) => name.endsWith('_sum'))).toEqual(['t_sum', 'n_sum']);
    await store.engine.dropSeries('db', 'reading', [{ key: 'reading,device=a,room=x,site=home' }]);
    await store.rollUp();
    expectRollups([['a', atMs + 1, 3]]);
  });

  it('keep the names of devices and metrics that need escaping', async () => {
    await store.writeLines([String.raw`reading,device=a\ b\,c\=d,site=x\y t\ \=\,1=1 ${START_MS - HOUR}`]);
    await store.rollUp();
    expect([...store.rows('1h', ['t =,1_count'])]).toEqual([
      [String.raw`reading,device=a\ b\,c\=d,site=x\y ${START_MS - HOUR}`, [1]],
    ]);
  });

  it('match the readings after any writes, deletes and restarts, also during a run', async () => {
    const offset = fc.integer({ min: 1, max: 4 * 360 }).map((tens) => START_MS - tens * 10_000);
    const range = { device: fc.constantFrom('a', 'b'), fromMs: offset, toMs: offset };
    const step = fc.oneof(
      fc.record({ do: fc.constant('write' as const), ...range, everyMs: fc.constantFrom(20_000, 430_000) }),
      fc.record({ do: fc.constant('delete' as const), ...range }),
      fc.record({ do: fc.constantFrom('rollUp' as const, 'startRun' as const, 'expire' as const, 'open' as const) }),
    );
    const property = fc.property(fc.array(step, { minLength: 6, maxLength: 16 }), async (steps) => {
      const site = await new SiteStore().open();
      site.time.advance(MINUTE);
      const model = new Map<string, Reading>();
      let running: Promise<unknown> = Promise.resolve();
      try {
        for (const one of steps) {
          if (one.do === 'write' || one.do === 'delete') {
            const [fromMs, toMs] = [Math.min(one.fromMs, one.toMs), Math.max(one.fromMs, one.toMs)];
            if (one.do === 'write') {
              const readings = course(one.device, fromMs, toMs, one.everyMs);
              for (const reading of readings) model.set(`${reading[0]} ${reading[1]}`, reading);
              await site.write(readings);
            } else {
              for (const [key, [device, atMs]] of model) {
                if (device === one.device && atMs >= fromMs && atMs <= toMs) model.delete(key);
              }
              await site.delete(keyOf(one.device), fromMs, toMs);
            }
          } else if (one.do === 'startRun') running = site.rollUp();
          else await running.then((): Promise<unknown> => site[one.do as 'open']());
        }
        await site.rollUp();
        expectRollups([...model.values()], site);
      } finally {
        await site.close();
      }
    });
    await fc.assert(property, { numRuns: cases(25) });
  });
});
