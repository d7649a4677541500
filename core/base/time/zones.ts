import { DAY_MS, MINUTE_MS } from './units.ts';

/* Not every browser has Temporal, so the console's bundle replaces this module with dashboards/console/web/time-zones.ts. */

/** Offsets change only on quarter hours. */
const STEP_MS = 15 * MINUTE_MS;
const STEPS_PER_DAY = DAY_MS / STEP_MS;
/** For all zones together, since a query can name any number of them. */
const CACHED_MAX = 20_000;

interface Zone {
  id: string;
  offsetsByStep: Map<number, number>;
}

const zones = new Map<string, Zone>();
let cached = 0;

/** In whole minutes, and positive east of UTC. Throws RangeError for an unknown zone. */
export function utcOffsetMs(timeZone: string, utcMs: number): number {
  const zone = zones.getOrInsertComputed(timeZone, zoneNamed);
  const first = Math.floor(utcMs / DAY_MS) * STEPS_PER_DAY;
  // An offset changes at most once a day, so equal offsets at both ends hold for the whole day.
  const offsetMs = offsetAt(zone, first);
  return offsetMs === offsetAt(zone, first + STEPS_PER_DAY) ? offsetMs : offsetAt(zone, Math.floor(utcMs / STEP_MS));
}

/** Intl resolves the name, because it also knows abbreviations such as PST, which Temporal refuses. */
function zoneNamed(timeZone: string): Zone {
  return { id: new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone, offsetsByStep: new Map() };
}

function offsetAt({ id, offsetsByStep }: Zone, step: number): number {
  const known = offsetsByStep.get(step);
  if (known !== undefined) return known;
  if (++cached % CACHED_MAX === 0) zones.clear();
  const { offsetNanoseconds } = Temporal.Instant.fromEpochMilliseconds(step * STEP_MS).toZonedDateTimeISO(id);
  return offsetsByStep.getOrInsert(step, (offsetNanoseconds - (offsetNanoseconds % 60e9)) / 1e6);
}
