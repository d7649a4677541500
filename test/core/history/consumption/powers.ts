import { seededRandom } from '../../../../core/base/random/index.ts';
import { DAY_MS, type Reading, START_MS } from './site.ts';

export const SAMPLINGS = ['periodic', 'irregular', 'on change'] as const;
const [MINUTE_MS, DAY_MINUTES] = [60_000, 1_440];

/** A house's signed power, minute by minute, and a clamp's readings of it. The clamp is offline for hours on every third day. */
export function clampOf(seed: number, sampling: (typeof SAMPLINGS)[number], dayCount: number) {
  const random = seededRandom(seed);
  const between = (min: number, max: number) => min + Math.floor(random.next() * (max - min + 1));
  const pause = { periodic: () => 5, irregular: () => between(1, 4), 'on change': () => between(10, 30) }[sampling];
  const readings: Reading[] = [];
  const days = Array.from({ length: dayCount }, (_, day) => ({ imported: 0, exported: 0, hasGap: day % 3 === 1 }));
  let [watts, dueAt] = [300, 0];
  for (const [index, day] of days.entries()) {
    const [downAt, upAt] = day.hasGap ? [between(100, 600), between(900, 1_300)] : [0, 0];
    for (let minute = 0; minute < DAY_MINUTES; minute++) {
      const [at, isDown] = [index * DAY_MINUTES + minute, minute >= downAt && minute < upAt];
      if (at === dueAt) {
        if (sampling === 'on change' || random.next() < 0.2) watts = 100 * between(-20, 30) + 10;
        if (!isDown) readings.push([START_MS + at * MINUTE_MS, watts]);
        dueAt += pause();
      }
      if (!isDown) day[watts > 0 ? 'imported' : 'exported'] += Math.abs(watts) / 60_000;
    }
  }
  readings.push([START_MS + dayCount * DAY_MS, watts]);
  // Each end of an outage is known only to within one pause, at up to 3 kW.
  return { readings, days, gapErrorKwh: sampling === 'on change' ? 3 : 0.5 };
}
