import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import type { Summary } from '../../../../core/history/aggregate.ts';
import { countTotals, type TotalOptions, usagesOf } from '../../../../core/history/consumption/totals.ts';
import { ALL_TIME, type TimeRange } from '../../../../core/history/index.ts';
import { periodsOf } from '../../../../core/history/periods.ts';
import { SEED } from '../../../support/seed.ts';
import { collect } from '../collect.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const START_MS = Date.parse('2026-03-02T00:00Z');
type Reading = [timeMs: number, value: number];
type Options = TotalOptions & { every?: string; zone?: string; range?: TimeRange };

async function aggregates(summaries: Summary[], { every = '1d', zone = 'UTC', range = ALL_TIME, ...rest }: Options) {
  async function* pages(): AsyncGenerator<Summary[]> {
    for (let at = 0; at < summaries.length; at += 7) yield summaries.slice(at, at + 7);
  }
  const all = await collect(countTotals(usagesOf(pages(), rest), periodsOf(every, zone), range, rest));
  return all.map((each) => ({ ...each, consumption: Number(each.amount?.toFixed(6)) }));
}

/** Raw readings, or with `widthMs` their rollups. */
function summariesOf(readings: Reading[], widthMs = 0): Summary[] {
  const groups = Map.groupBy(readings, ([timeMs], at) => (widthMs ? Math.floor(timeMs / widthMs) : at));
  return [...groups].map(([index, group]) => {
    const values = group.map(([, value]) => value);
    const [min, max, last, count] = [Math.min(...values), Math.max(...values), values.at(-1)!, values.length];
    return { timeMs: widthMs ? index * widthMs : group[0]![0], widthMs, min, max, last, count, sum: 0 };
  });
}

const hourly = (values: number[]): Reading[] => values.map((value, at) => [START_MS + at * HOUR_MS, value]);
const amounts = async (readings: Reading[], options: Options = {}, widthMs = 0): Promise<number[]> =>
  (await aggregates(summariesOf(readings, widthMs), options)).map(({ consumption }) => consumption);

/** Settings from an hour on, and others from a later one. */
function since(hour: number, setting: object, laterHour?: number, later?: object): TotalOptions {
  const first = { ...setting, fromMs: START_MS + hour * HOUR_MS };
  return { calibrations: laterHour ? [first, { ...later, fromMs: START_MS + laterHour * HOUR_MS }] : [first] };
}

describe("a counter's consumption", () => {
  it.each<[string, number[], number[], TotalOptions?]>([
    ['a reset', [100, 102, 1, 3], [2, 1, 2]],
    ['a reset to 0', [100, 102, 0, 0, 2], [2, 0, 0, 2]],
    ['a reset that passes the old total', [1, 2, 3, 0, 1, 2, 3, 4], [1, 1, 0, 1, 1, 1, 1]],
    ['16 bits', [65_500, 65_530, 24, 54], [30, 30, 30]],
    ['16 bits in large steps', [55_000, 60_000, 65_000, 4_464], [5_000, 5_000, 5_000]],
    ['16 bits with a sign', [32_750, 32_760, -32_766, -32_756], [10, 10, 10]],
    ['32 bits', [4_294_967_000, 4_294_967_200, 104], [200, 200]],
    ['a rollover to exactly 0', [65_532, 65_534, 0, 2], [2, 2, 2]],
    ['a decimal register', [99_998.1, 99_999.6, 1.1, 2.6], [1.5, 1.5, 1.5]],
    ['16 bits in hundredths', [654.8, 655.2, 0.24], [0.4, 0.4]],
    ['a calibrated register', [17_379, 17_383, 1_003], [4, 4], since(0, { scale: 0.25, offset: 1_000 })],
    ['a new offset', [5_000, 5_001, 5_052, 5_053], [1, 1, 1], since(1.5, { offset: 50 })],
    ['a new negative offset', [5_000, 5_001, 5_000.5, 5_001.5], [1, 1, 1], since(1.5, { offset: -1.5 })],
    ['an offset that zeroes the meter', [5_000, 5_001, 2, 3], [1, 1, 1], since(1.5, { offset: -5_000 })],
    ['a new scale', [1_000, 1_010, 510, 515], [10, 5, 5], since(1.5, { scale: 0.5 })],
    ['a gain correction', [1_000, 1_010, 1_040.4, 1_050.6], [10, 10.2, 10.2], since(1.5, { scale: 1.02 })],
    ['a cleared scale', [500, 505, 1_020, 1_030], [5, 10, 10], since(0, { scale: 0.5 }, 1.5, {})],
    ['a total that is sent negative', [-100, -101, 102, 103], [1, 1, 1], since(1.5, { scale: -1 })],
    ['an outage of a meter with an offset', [900, 901, 50, 50, 954], [1, 1, 1, 1], since(1.5, { offset: 50 })],
    ['a new formula', [100, 101, 140, 142], [1, 0, 2], since(0, { formula: 'a' }, 1.5, { formula: 'a + b' })],
    ['jitter', [100, 101, 100.9, 101, 102], [1, 0, 0, 1]],
    ['jitter while idle', [100, 99.9, 100, 99.9, 100], [0, 0, 0, 0]],
    ['an outage', [81_210, 81_212, 0, 0, 0, 81_250, 81_252], [2, 9.5, 9.5, 9.5, 9.5, 2]],
    ['an outage with nothing else known', [81_212, 0, 81_250], [19, 19]],
    ['an outage of a young meter', [10, 20, 30, 0, 0, 60], [10, 10, 10, 10, 10]],
    ['two outages', [500, 501, 0, 503, 0, 505, 506], [1, 1, 1, 1, 1, 1]],
    ['an outage at the start', [0, 0, 81_250, 81_252], [0, 0, 2]],
    ['an outage that has not ended', [81_210, 81_212, 0, 0], [2, 0, 0]],
    ['an outage that counts from 0', [900, 901, 0, 1, 2, 905], [1, 1, 1, 1, 1]],
    ['an outage that ends a little lower', [900, 901, 0, 900.5, 902], [1, 0, 0, 1]],
    ['one low value', [900, 901, 450, 903], [1, 1, 1]],
    ['one high value', [900, 901, 950, 903, 904], [1, 1, 1, 1]],
    ['an error code', [900, 901, 4_294_967_295, 4_294_967_295, 904], [1, 1, 1, 1]],
    ['a negative error code', [900, 901, -1, -1, 904], [1, 1, 1, 1]],
    ['a new meter with a lower total', [9_000, 9_001, 4_000, 4_001], [1, 0, 1]],
    ['a new meter with a slightly lower total', [9_000, 9_001, 8_900, 8_901], [1, 0, 1]],
    ['a new meter with a higher total', [1_200, 1_201, 50_000, 50_001], [1, 0, 1]],
    ['a new meter after an outage', [1_200, 1_201, 0, 50_000, 50_001], [1, 0, 0, 1]],
    ['a heater that leaves standby', [5, 5.001, 5.002, 16, 16.001], [0.001, 0.001, 10.998, 0.001]],
    ['irrigation after idling', [0, 0, 500, 500, 1_000], [0, 500, 0, 500]],
  ])('is right across %s', async (_, values, expected, options) => {
    expect(await amounts(hourly(values), { ...options, every: '1h' })).toEqual(expected);
  });

  it('is right across a calibration within a rollup, and marks the periods of an earlier scale', async () => {
    const readings = Array.from({ length: 72 * 4 + 1 }, (_, at): Reading => {
      const register = 10_000 + at;
      return [START_MS + (at * HOUR_MS) / 4, at < 4 * 24.5 ? register : register * 2 + 30];
    });
    const days = await aggregates(summariesOf(readings, HOUR_MS), since(24.5, { scale: 2, offset: 30 }));
    // The step over the skipped rollup has the new scale, and starts a quarter of an hour before midnight.
    expect(days.map(({ consumption, notes }) => [consumption, ...notes])).toEqual([[97, 'old-scale'], [192], [192]]);
  });

  it('spreads a gap evenly, and marks periods that are estimated or partial', async () => {
    const readings = [12, 24, 72, 78].map((hour): Reading => [START_MS + hour * HOUR_MS, 100 + hour]);
    const days = await aggregates(summariesOf(readings), {});
    expect(days.map(({ consumption, notes }) => [consumption, ...notes])).toEqual([
      [12, 'partial'],
      [24, 'estimated'],
      [24, 'estimated'],
      [6, 'partial'],
    ]);
  });

  it('gives a range its share of an outage that spans it', async () => {
    const range = { fromMs: START_MS + DAY_MS, toMs: START_MS + 2 * DAY_MS };
    const readings = hourly(Array.from({ length: 200 }, (_, hour) => (hour > 5 && hour < 150 ? 0 : 81_212 + hour)));
    expect(await amounts(readings, { range })).toEqual([24]);
  });

  it("gives a daily counter's last value of each day, also after a night offline or an equal day", async () => {
    const hours = [
      [0, 0],
      [12, 5],
      [23.9, 5],
      [24.1, 0.1],
      [30, 0.2],
      [47.9, 0.2],
      [48.1, 0],
      [50, 0.2],
      [60, 3],
      [90, 7],
    ];
    const readings = hours.map(([hour = 0, value = 0]): Reading => [START_MS + hour * HOUR_MS, value]);
    expect(await amounts(readings, { days: periodsOf('1d', 'UTC') })).toEqual([5, 0.2, 3, 7]);
  });

  it.each([
    ['is silent at night', 10, 7, 19],
    ['reports hourly by day', 60, 8, 19],
    ['reports all night', 60, 0, 24],
  ])('takes no daily yield that %s for a register', async (_, minutes, firstHour, lastHour) => {
    const yields = [8.4, 3.1, 6.1, 8.4, 4, 7.7, 9.9, 9.3, 6.4, 5.9];
    for (const unit of [1, 10, 1_000]) {
      const readings = yields.flatMap((total, day) =>
        Array.from({ length: 1_440 / minutes }, (_, at) => (at * minutes) / 60)
          .filter((hour) => hour >= firstHour && hour <= lastHour)
          .map((hour): Reading => {
            const share = (1 - Math.cos((Math.PI * Math.min(11, Math.max(0, hour - 8))) / 11)) / 2;
            return [START_MS + day * DAY_MS + hour * HOUR_MS, (Math.round(total * share * 1_000) * unit) / 1_000];
          }),
      );
      expect(await amounts(readings)).toEqual(yields.map((total) => Number((total * unit).toFixed(6))));
    }
  });

  it("takes a day's steady use that ends near a register's size for a reset", async () => {
    const readings = hourly(Array.from({ length: 96 }, (_, hour) => (((hour % 24) + 1) * 375) / 1_000));
    expect((await amounts(readings)).slice(0, 3)).toEqual([9, 9, 9]);
  });

  it('counts a register that overflows about once a day', async () => {
    const readings = hourly(Array.from({ length: 120 }, (_, hour) => (hour * 2_700) % 65_536));
    expect((await amounts(readings)).reduce((sum, each) => sum + each)).toBe(119 * 2_700);
  });

  it('counts the night in which an unread register overflowed', async () => {
    const readings = hourly(Array.from({ length: 120 }, (_, hour) => (8_990 + hour * 10) % 10_000));
    const byDay = readings
      .filter((_, hour) => hour % 24 >= 5 && hour % 24 <= 20)
      .map(([ms, value]): Reading => [ms, value + 3]);
    expect((await amounts(byDay)).reduce((sum, each) => sum + each)).toBe(1_110);
  });

  const ZONES = ['UTC', 'Europe/Berlin', 'Asia/Kathmandu', 'America/Santiago', 'Australia/Lord_Howe', 'America/Havana'];

  it.each(ZONES)(`matches a model meter with faults in %s (seed ${SEED})`, async (zone) => {
    const random = seededRandom(SEED + ZONES.indexOf(zone));
    const int = (max: number): number => Math.floor(random.next() * max);
    const dateOf = new Intl.DateTimeFormat('sv', { timeZone: zone }).format;
    const STEP_MS = HOUR_MS / 4;
    for (let run = 0; run < 20; run++) {
      const startMs = Date.parse(['2026-03-06', '2026-03-27', '2026-04-02', '2026-09-04', '2026-10-23'][run % 5]!);
      const size = [2 ** 16, 2 ** 32, 1e6][int(3)]!;
      const unit = [1, 10, 1_000][int(3)]!;
      const fault = ['none', 'gap', 'outage', 'jitter', 'reset', 'new meter'][run % 6];
      let register = fault === 'none' ? size - 1_000 - int(5_000) : 30_000 + int(10_000);
      const readings: Reading[] = [];
      const model = new Map<string, number>();
      const [from, length] = [50 + int(200), 1 + int(150)];
      // The rate is constant while the meter cannot be read, so that the model knows when it was consumed.
      for (let at = 0, step = 0; at < 480; at++) {
        const timeMs = startMs + at * STEP_MS;
        const isFaulty = at >= from && at < from + length;
        if (fault === 'reset' && at === from) register = 0;
        if (at <= from || at > from + length) step = 10 + int(20);
        if (at === from && (fault === 'new meter' || fault === 'jitter')) step = 0;
        if (fault === 'new meter' && at === from) register = int(2) ? 5_000 + int(9_000) : 900_000;
        if (at > 0) model.set(dateOf(timeMs - 1), (model.get(dateOf(timeMs - 1)) ?? 0) + step / unit);
        register += at > 0 ? step : 0;
        let shown = fault === 'none' ? register % size : register;
        if (isFaulty && fault === 'outage') shown = 0;
        if (isFaulty && fault === 'jitter') shown -= int(3);
        if (!isFaulty || fault !== 'gap') readings.push([timeMs, shown / unit]);
      }
      const context = `run ${run}, ${fault}`;
      const days = await aggregates(summariesOf(readings), { zone });
      const expected = [...model].map(([date, amount]) => [date, Number(amount.toFixed(6))]);
      expect(
        days.map(({ fromMs, consumption }) => [dateOf(fromMs), consumption]),
        context,
      ).toEqual(expected);
      // Hour rollups lose the order within the hour, and with it at most that hour's consumption.
      const rolled = await amounts(readings, { zone }, HOUR_MS);
      for (const [at, { consumption }] of days.entries())
        expect(Math.abs((rolled[at] ?? 0) - consumption) * unit, context).toBeLessThan(4 * 30);
    }
  });
});
