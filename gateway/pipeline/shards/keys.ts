/** The map, and everything about it below the same prefix, so that one read shows all of it. */
export const SHARDS_KEY = 'lattice/fleet/shards';
const REPORTS_PREFIX = `${SHARDS_KEY}/reports/`;
const WEIGHTS_PREFIX = `${SHARDS_KEY}/weights/`;

/** What a gateway tells of itself. */
export const reportKey = (gateway: string): string => `${REPORTS_PREFIX}${gateway}`;
/** What the operator has set for a gateway. */
export const weightKey = (gateway: string): string => `${WEIGHTS_PREFIX}${gateway}`;

/** What a key below SHARDS_KEY holds, and of which gateway. */
export function kindOfKey(key: string): { kind: 'map' } | { kind: 'report' | 'weight'; gateway: string } | undefined {
  if (key === SHARDS_KEY) return { kind: 'map' };
  if (key.startsWith(REPORTS_PREFIX)) return { kind: 'report', gateway: key.slice(REPORTS_PREFIX.length) };
  if (key.startsWith(WEIGHTS_PREFIX)) return { kind: 'weight', gateway: key.slice(WEIGHTS_PREFIX.length) };
  return undefined;
}
