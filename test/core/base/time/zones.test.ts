import { expect, it } from 'vitest';
import { utcOffsetMs } from '../../../../core/base/time/zones.ts';
import { bundleScript } from '../../../../dashboards/console/http/assets.ts';
import { utcOffsetMs as inBrowser } from '../../../../dashboards/console/web/time-zones.ts';

it.each([
  ['Europe/Berlin', '2026-03-29T00:59:59.999Z', 60],
  ['Europe/Berlin', '2026-03-29T01:00Z', 120],
  ['Australia/Lord_Howe', '2026-10-03T15:29Z', 630],
  ['Australia/Lord_Howe', '2026-10-03T15:30Z', 660],
  ['America/St_Johns', '1969-12-31T23:59:59.5Z', -210],
  ['PST', '2026-07-01T07:00Z', -420],
  ['UTC', '2026-07-01T00:00Z', 0],
])('finds the offset of %s at %s, also in a browser', (zone, time, minutes) => {
  for (const offsetMs of [utcOffsetMs, inBrowser]) expect(offsetMs(zone, Date.parse(time))).toBe(minutes * 60_000);
});

it("keeps what not every browser has out of the console's bundle", async () => {
  // `Cache` defines both methods itself, and one calls the other.
  expect((await bundleScript()).code.match(/.{0,60}(?:Temporal\.|(?<!this)\.getOrInsert).{0,60}/g)).toBeNull();
});
