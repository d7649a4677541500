const NS_PER_MS = 1_000_000n;
const NS_PER_MINUTE = 60_000_000_000n;
/** Zone offsets change only on quarter-hour boundaries. */
const MS_PER_STEP = 900_000;
const MS_PER_DAY = 86_400_000;
const CACHE_MAX = 10_000;

const cache = new Map<string, bigint>();
/** Cached: creating a formatter costs about 50 times as much as using it. */
const formats = new Map<string, Intl.DateTimeFormat>();
const FORMATS_MAX = 100;

/** The time zone's offset from UTC at a timestamp; positive east of UTC. */
export function zoneOffsetNs(zone: string, timeNs: bigint): bigint {
  const ms = Number(timeNs / NS_PER_MS);
  const dayMs = Math.floor(ms / MS_PER_DAY) * MS_PER_DAY;
  // Offsets change at most once a day, so equal offsets at both ends hold for the whole day.
  const offset = offsetAtMs(zone, dayMs);
  if (offset === offsetAtMs(zone, dayMs + MS_PER_DAY)) return offset;
  return offsetAtMs(zone, Math.floor(ms / MS_PER_STEP) * MS_PER_STEP);
}

function offsetAtMs(zone: string, ms: number): bigint {
  const key = `${zone} ${ms}`;
  const known = cache.get(key);
  if (known !== undefined) return known;
  const parts = formatOf(zone).formatToParts(ms);
  const name = parts.find((part) => part.type === 'timeZoneName')?.value ?? 'GMT';
  const match = /([+-])(\d\d):(\d\d)/.exec(name);
  const minutes = match === null ? 0 : Number(`${match[1]}1`) * (Number(match[2]) * 60 + Number(match[3]));
  const offset = BigInt(minutes) * NS_PER_MINUTE;
  if (cache.size >= CACHE_MAX) cache.clear();
  cache.set(key, offset);
  return offset;
}

function formatOf(zone: string): Intl.DateTimeFormat {
  let format = formats.get(zone);
  if (format === undefined) {
    format = new Intl.DateTimeFormat('en', { timeZone: zone, timeZoneName: 'longOffset' });
    if (formats.size >= FORMATS_MAX) formats.clear();
    formats.set(zone, format);
  }
  return format;
}
