import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  momentIn,
  type OsBoot,
  type TimeLine,
  withCurrentBoot,
  withLine,
} from '../../../../../core/device/uplink/time/time-lines.ts';
import { cases } from '../../../../support/tier.ts';

const T = 1_763_800_000_000;
const lineAt = (atMs: number, shownMs: number, changes: Partial<TimeLine> = {}): TimeLine => ({
  atMs,
  shownMs,
  rate: 1,
  uncertaintyMs: 1,
  growthPpm: 100,
  ...changes,
});
const unstamped = (osBoot: string, monotonicMs: number, wallMs?: number) =>
  ({ kind: 'unstamped', osBoot, monotonicMs, wallMs }) as const;

describe('readings of the current boot', () => {
  const begun = withCurrentBoot([], 'a', undefined);

  it('wait for sync, and are then timestamped', () => {
    expect(momentIn(begun, 'a', 500)).toBeUndefined();
    const osBoots = withLine(begun, lineAt(10_000, T, { rate: 1.0001 }));
    expect(momentIn(osBoots, 'a', 9_000)).toEqual({ ms: T - 1_000.1, isSynchronised: true });
    expect(momentIn(osBoots, 'b', 9_000)).toBeUndefined();
  });

  it('do not count as synchronised if taken too long before the sync', () => {
    const osBoots = withLine(begun, lineAt(20_000_000, T, { growthPpm: 400 }));
    expect(momentIn(osBoots, 'a', 19_000_000)?.isSynchronised).toBe(true);
    expect(momentIn(osBoots, 'a', 1_000_000)).toEqual({ ms: T - 19_000_000, isSynchronised: false });
  });

  it('use the first line after them, or wait for the next line', () => {
    const one = withLine(begun, lineAt(10_000, T));
    const two = withLine(one, lineAt(20_000, T + 10_500));
    expect(momentIn(two, 'a', 9_000)).toEqual(momentIn(one, 'a', 9_000));
    expect(momentIn(two, 'a', 19_000)?.ms).toBe(T + 9_500);
    expect(momentIn(two, 'a', 21_000)).toBeUndefined();
    const over = withCurrentBoot(two, 'b', unstamped('a', 21_000));
    expect(momentIn(over, 'a', 21_000)).toEqual({ ms: T + 11_500, isSynchronised: false });
  });
});

describe('readings of an earlier boot that never synced', () => {
  /** Three OS boots: `a` synchronised with mesh time, `b` never did, and `c` synchronises 5 s after it starts. */
  const settled = (wallMs?: number, cShownMs = T + 100_000): OsBoot[] => {
    const a = withLine(withCurrentBoot([], 'a', undefined), lineAt(1_000, T));
    const b = withCurrentBoot(a, 'b', { kind: 'stamped', stampMs: T + 20_000 });
    const c = withCurrentBoot(b, 'c', unstamped('b', 30_000, wallMs));
    expect(momentIn(c, 'b', 30_000)).toBeUndefined();
    return withLine(c, lineAt(5_000, cShownMs));
  };

  it('end where the next boot begins', () => {
    const osBoots = settled();
    expect(momentIn(osBoots, 'b', 30_000)).toEqual({ ms: T + 95_000, isSynchronised: false });
    expect(momentIn(osBoots, 'b', 0)?.ms).toBe(T + 65_000);
  });

  it('use the wall clock if its time is plausible', () => {
    expect(momentIn(settled(T + 60_000), 'b', 30_000)?.ms).toBe(T + 60_000);
    // The wall clock is ignored if it puts the boot before the last known time, or after the next boot's start.
    expect(momentIn(settled(T + 40_000), 'b', 30_000)?.ms).toBe(T + 95_000);
    expect(momentIn(settled(T + 99_000), 'b', 30_000)?.ms).toBe(T + 95_000);
  });

  it('lie between the last known time and the next boot', () => {
    // Inconsistent input: OS boot `b` ran for longer than the time between the previous boot and the next.
    const osBoots = settled(undefined, T + 30_000);
    expect(momentIn(osBoots, 'b', 0)?.ms).toBe(T + 20_000);
    expect(momentIn(osBoots, 'b', 30_000)?.ms).toBe(T + 25_000);
  });

  it('keep their first timestamp', () => {
    const osBoots = settled();
    const later = withLine(withCurrentBoot(osBoots, 'd', unstamped('c', 9_000)), lineAt(1, T + 900_000));
    expect(momentIn(later, 'b', 10_000)).toEqual(momentIn(osBoots, 'b', 10_000));
  });

  it('have no time if the file is lost', () => {
    expect(momentIn(withLine(withCurrentBoot([], 'c', undefined), lineAt(1, T)), 'b', 1)).toBeUndefined();
  });
});

describe('readings from before the first sync ever', () => {
  const HOUR = 3_600_000;
  /** The time of a reading taken ten hours after a boot, once the next run has synced at T. */
  const stampOf = (before: string, present: string, wallMs: number | undefined, syncAtMs: number) => {
    const osBoots = withCurrentBoot([], present, unstamped(before, 10 * HOUR, wallMs));
    return momentIn(withLine(osBoots, lineAt(syncAtMs, T)), before, 10 * HOUR)?.ms;
  };

  it.each([
    ['0000000a', '0000000b', T - 5_000],
    ['0000000a', 'bbbbbbbbbbbb', T - 5_000],
    ['0000000a', '0000000b', T + HOUR],
  ])('stay in the current boot after a restart without a boot id (%s, %s, %d)', (before, present, wallMs) => {
    expect(stampOf(before, present, wallMs, 10 * HOUR + 5_000)).toBe(T - 5_000);
  });

  it.each([
    ['aaaaaaaaaaaa', 'bbbbbbbbbbbb'],
    ['0000000a', '0000000b'],
  ])('precede a real reboot (%s, %s)', (before, present) => {
    expect(stampOf(before, present, T - HOUR, 30_000)).toBe(T - HOUR);
    expect(stampOf(before, present, T - 12 * HOUR, 11 * HOUR)).toBe(T - 12 * HOUR);
    expect(stampOf(before, present, undefined, 30_000)).toBe(T - 30_000);
    expect(stampOf(before, present, T + HOUR, 30_000)).toBe(T - 30_000);
  });
});

it('keeps timestamps ordered, within their boot and stable, over any number of boots', async () => {
  const osBootIdOf = fc.record({
    runMs: fc.integer({ min: 1, max: 1e7 }),
    offMs: fc.integer({ min: 0, max: 1e7 }),
    /** When the OS boot synchronises with mesh time, as a fraction of its run time. Above 1, it never does. */
    syncAt: fc.double({ min: 0, max: 2, noNaN: true }),
    wall: fc.option(fc.integer({ min: -1e8, max: 1e8 }), { nil: undefined }),
    readings: fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 5 }),
  });
  await fc.assert(
    fc.property(fc.array(osBootIdOf, { minLength: 1, maxLength: 8 }), (plan) => {
      let osBoots: OsBoot[] = [];
      let bootMs = T;
      let last: Parameters<typeof withCurrentBoot>[2];
      const taken: { osBoot: string; atMs: number; trueMs: number; bootMs: number; nextBootMs: number }[] = [];
      const found = new Map<string, number>();
      plan.forEach(({ runMs, offMs, syncAt, wall, readings }, index) => {
        const osBoot = `osBoot-${index}`;
        osBoots = withCurrentBoot(osBoots, osBoot, last);
        last = undefined;
        const syncMs = syncAt * runMs;
        const nextBootMs = bootMs + runMs + offMs;
        for (const atMs of readings.map((share) => Math.floor(share * runMs)).sort((a, b) => a - b)) {
          if (atMs > syncMs) {
            last = { kind: 'stamped', stampMs: Math.round(bootMs + atMs) };
          } else {
            last = unstamped(osBoot, atMs, wall === undefined ? undefined : bootMs + atMs + wall);
            taken.push({ osBoot, atMs, trueMs: bootMs + atMs, bootMs, nextBootMs });
          }
        }
        if (syncMs <= runMs) osBoots = withLine(osBoots, lineAt(syncMs, bootMs + syncMs, { uncertaintyMs: 0 }));
        let shownMs = Number.NEGATIVE_INFINITY;
        for (const reading of taken) {
          const stamp = momentIn(osBoots, reading.osBoot, reading.atMs);
          const name = `${reading.osBoot}/${reading.atMs}`;
          if (stamp === undefined) {
            expect(found.has(name)).toBe(false);
            continue;
          }
          expect(stamp.ms).toBeGreaterThanOrEqual(shownMs);
          shownMs = stamp.ms;
          expect(stamp.ms).toBe(found.get(name) ?? stamp.ms);
          found.set(name, stamp.ms);
          expect(stamp.ms).toBeLessThanOrEqual(bootMs + runMs + 1);
          if (stamp.isSynchronised) expect(Math.abs(stamp.ms - reading.trueMs)).toBeLessThan(1);
        }
        bootMs = nextBootMs;
      });
    }),
    { numRuns: cases(150) },
  );
});
