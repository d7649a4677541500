import { afterEach, expect, test, vi } from 'vitest';
import { zoneOffsetNs } from '../../../store/influxql/time-zone.ts';

const NS_PER_HOUR = 3_600_000_000_000n;

afterEach(() => {
  vi.restoreAllMocks();
});

/** A zone that no other test uses, since lookups are cached. */
const ZONE = 'Europe/Sofia';

test('a zone is looked up by the day, and not for each hour of a year', () => {
  const lookUp = vi.spyOn(Temporal.Instant.prototype, 'toZonedDateTimeISO');
  const start = BigInt(Date.UTC(2026, 0)) * 1_000_000n;
  const offsets = Array.from({ length: 8_760 }, (_, hour) => zoneOffsetNs(ZONE, start + BigInt(hour) * NS_PER_HOUR));
  const changes = offsets.flatMap((offset, hour) => (hour > 0 && offset !== offsets[hour - 1] ? [hour] : []));
  // The last Sundays of March and October, at 01:00 UTC.
  expect(changes).toEqual(
    [Date.UTC(2026, 2, 29, 1), Date.UTC(2026, 9, 25, 1)].map((ms) => (ms - Date.UTC(2026, 0)) / 3_600_000),
  );
  expect(lookUp.mock.calls.length).toSatisfy((calls: number) => calls > 0 && calls < 500);
});
