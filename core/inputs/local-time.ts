import { HOUR_MS } from '../base/time/units.ts';
import { parseTimestamp, READING_LIMITS } from '../protocol/index.ts';

const ZONELESS = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?$/;
/** The UTC offsets of the time zones that are not whole hours. */
const ODD_OFFSETS_H = [-9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75];
const LATENCY_MS_MAX = 10_000;

/** The UTC offset of the zone in which a local time, given as `Date.UTC` of its parts, is within `errorMsMax` of the receive time. */
export function zoneOffsetMs(localMs: number, receivedMs: number, errorMsMax: number): number | undefined {
  const offsetH = Math.round(((localMs - receivedMs) / HOUR_MS) * 4) / 4 || 0;
  const isZone = Number.isInteger(offsetH) ? offsetH >= -12 && offsetH <= 14 : ODD_OFFSETS_H.includes(offsetH);
  return isZone && Math.abs(localMs - offsetH * HOUR_MS - receivedMs) <= errorMsMax ? offsetH * HOUR_MS : undefined;
}

/**
 * Resolves a timestamp without a zone. Tasmota and rtl_433 publish at once, but often not in the site's zone: UTC+1 all year, or
 * a container's UTC. A local time that equals the receive time in some zone is read in that zone. If it is a few minutes off in a
 * zone other than the site's, the device's clock is wrong and the receive time is used. Any other value is returned unchanged.
 */
export function resolveLocalTime(time: unknown, receivedMs: number): unknown {
  if (typeof time !== 'string' || !ZONELESS.test(time)) return time;
  // biome-ignore lint/style/noRestrictedGlobals: parses a timestamp, and reads no clock
  const localMs = Date.parse(`${time.replace(' ', 'T')}Z`);
  const offsetMs = zoneOffsetMs(localMs, receivedMs, READING_LIMITS.futureMsMax);
  if (offsetMs === undefined) return time;
  const utcMs = localMs - offsetMs;
  if (Math.abs(utcMs - receivedMs) <= LATENCY_MS_MAX) return utcMs;
  return (siteZone: string) => (parseTimestamp(time, siteZone, receivedMs) === utcMs ? utcMs : receivedMs);
}
