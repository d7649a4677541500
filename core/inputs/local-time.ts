const ZONELESS = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?$/;
const ZONE_STEP_MS = 30 * 60_000;
const ZONE_OFFSET_MS_MAX = 14 * 3_600_000;
const LATENCY_MS_MAX = 10_000;

/**
 * Tasmota and rtl_433 publish at once, in a zone that is often not the site's: UTC+1 all year, or a container's UTC. A local time
 * that is the receive time in some zone is read in that zone. Any other value is returned as it is.
 */
export function resolveLocalTime(time: unknown, receivedMs: number): unknown {
  if (typeof time !== 'string' || !ZONELESS.test(time)) return time;
  // biome-ignore lint/style/noRestrictedGlobals: parses a timestamp, and reads no clock
  const localMs = Date.parse(`${time.replace(' ', 'T')}Z`);
  const offsetMs = Math.round((localMs - receivedMs) / ZONE_STEP_MS) * ZONE_STEP_MS;
  const utcMs = localMs - offsetMs;
  return Math.abs(offsetMs) <= ZONE_OFFSET_MS_MAX && Math.abs(utcMs - receivedMs) <= LATENCY_MS_MAX ? utcMs : time;
}
