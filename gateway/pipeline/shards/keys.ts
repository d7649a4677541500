/** The shard map's KV key. It is also the prefix of the keys for reports and weights, so that one read returns all of them. */
export const SHARDS_KEY = 'lattice/fleet/shards';
const REPORTS_PREFIX = `${SHARDS_KEY}/reports/`;
const WEIGHTS_PREFIX = `${SHARDS_KEY}/weights/`;

export const reportKey = (gateway: string): string => `${REPORTS_PREFIX}${gateway}`;
export const weightKey = (gateway: string): string => `${WEIGHTS_PREFIX}${gateway}`;

export function kindOfKey(key: string): { kind: 'map' } | { kind: 'report' | 'weight'; gateway: string } | undefined {
  if (key === SHARDS_KEY) return { kind: 'map' };
  if (key.startsWith(REPORTS_PREFIX)) return { kind: 'report', gateway: key.slice(REPORTS_PREFIX.length) };
  if (key.startsWith(WEIGHTS_PREFIX)) return { kind: 'weight', gateway: key.slice(WEIGHTS_PREFIX.length) };
  return undefined;
}
