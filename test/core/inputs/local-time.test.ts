import { expect, test } from 'vitest';
import { decoder, NOW_MS } from './support.ts';

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
/** The UTC offset, in hours, of the tests' site in New York. */
const SITE_H = -5;

function ageOf(offsetH: number, slowMs: number): number {
  const Time = new Date(NOW_MS + offsetH * HOUR_MS - slowMs).toISOString().slice(0, 19);
  const { tsMs, issues } = decoder()('tele/a/SENSOR', { Time, a: 1 })[0]!.reading!;
  expect(issues).toBeUndefined();
  return NOW_MS - tsMs!;
}

test.each([-12, -9.5, -8, -3.5, 0, 1, 5.5, 5.75, 8.75, 12.75, 13.75, 14])(
  'a wrong clock at offset %d h is live',
  (offsetH) => {
    for (const slowMs of [25_000, 4 * MINUTE_MS, -25_000, -4 * MINUTE_MS]) expect(ageOf(offsetH, slowMs)).toBe(0);
    expect(ageOf(offsetH, 2_000)).toBe(2_000);
  },
);

test.each([0.5, 4, 15, 30, 45, 66, 90, 150, 480, 1_440])("a reading in the site's zone stays %d min old", (minutes) => {
  expect(ageOf(SITE_H, minutes * MINUTE_MS)).toBe(minutes * MINUTE_MS);
});
