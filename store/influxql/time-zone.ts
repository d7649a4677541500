import { getOrCreate } from '../../core/structures/index.ts';
import { DAY_MS } from '../../core/time/index.ts';

const NS_PER_MS = 1_000_000n;
const NS_PER_MINUTE = 60_000_000_000n;
/** Zone offsets change only on quarter-hour boundaries. */
const MS_PER_STEP = 900_000;
const CACHE_MAX = 10_000;

/** Cached: creating a formatter costs about 50 times as much as using it. Offsets are keyed by quarter hour. */
const zones = new Map<string, { format: Intl.DateTimeFormat; offsets: Map<number, bigint> }>();
const ZONES_MAX = 10;

/** The time zone's offset from UTC at a timestamp; positive east of UTC. */
export function zoneOffsetNs(zone: string, timeNs: bigint): bigint {
  const ms = Number(timeNs / NS_PER_MS);
  const dayMs = Math.floor(ms / DAY_MS) * DAY_MS;
  // Offsets change at most once a day, so equal offsets at both ends hold for the whole day.
  const offset = offsetAtMs(zone, dayMs);
  if (offset === offsetAtMs(zone, dayMs + DAY_MS)) return offset;
  return offsetAtMs(zone, Math.floor(ms / MS_PER_STEP) * MS_PER_STEP);
}

function offsetAtMs(zone: string, ms: number): bigint {
  if (zones.size > ZONES_MAX) zones.clear();
  const { format, offsets } = getOrCreate(zones, zone, () => ({
    format: new Intl.DateTimeFormat('en', { timeZone: zone, timeZoneName: 'longOffset' }),
    offsets: new Map<number, bigint>(),
  }));
  const known = offsets.get(ms / MS_PER_STEP);
  if (known !== undefined) return known;
  const parts = format.formatToParts(ms);
  const name = parts.find((part) => part.type === 'timeZoneName')?.value ?? 'GMT';
  const match = /([+-])(\d\d):(\d\d)/.exec(name);
  const minutes = match === null ? 0 : Number(`${match[1]}1`) * (Number(match[2]) * 60 + Number(match[3]));
  const offset = BigInt(minutes) * NS_PER_MINUTE;
  if (offsets.size >= CACHE_MAX) offsets.clear();
  offsets.set(ms / MS_PER_STEP, offset);
  return offset;
}
