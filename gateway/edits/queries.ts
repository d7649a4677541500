import { quoteIdentifier, quoteLiteral } from '../../core/clients/store-client/index.ts';
import type { Erasure } from '../../core/history/index.ts';
import { MEASUREMENTS, ROLLUP_LEVELS, type RollupLevel } from '../../core/protocol/index.ts';
import { type RepairSide, readPolicies } from '../outputs/index.ts';

export type Reader = Pick<RepairSide, 'query' | 'database'>;

export const ofDevice = (site: string, device: string): string =>
  `"site" = ${quoteLiteral(site)} AND "device" = ${quoteLiteral(device)}`;

/** The raw readings, or those of a retention policy. */
export const sourceOf = (policy?: string, measurement: string = MEASUREMENTS.reading): string =>
  `${policy === undefined ? '' : `${quoteIdentifier(policy)}.`}"${measurement}"`;

/** The rollup levels that a store has. */
export async function levelsIn(store: Reader, signal: AbortSignal): Promise<RollupLevel[]> {
  const policies = await readPolicies(store, store.database, signal);
  return ROLLUP_LEVELS.filter((level) => policies.some(({ name }) => name === level));
}

export async function fieldsIn(
  store: Reader,
  policy?: string,
  measurement?: string,
): Promise<[name: string, type: string][]> {
  const [found] = await store.query(`SHOW FIELD KEYS FROM ${sourceOf(policy, measurement)}`);
  return (found?.values ?? []) as [string, string][];
}

/** The devices with readings or rollups. */
export async function devicesIn(store: Pick<Reader, 'query'>, site: string): Promise<string[]> {
  const statement = `SHOW TAG VALUES FROM ${sourceOf()} WITH KEY = "device" WHERE "site" = ${quoteLiteral(site)}`;
  return ((await store.query(statement))[0]?.values ?? []).map(([, device]) => String(device));
}

/** The time of the first or last point that meets a condition. */
export async function endMsOf(store: Reader, where: string, order: 'ASC' | 'DESC', policy?: string) {
  const [found] = await store.query(`SELECT * FROM ${sourceOf(policy)} WHERE ${where} ORDER BY time ${order} LIMIT 1`);
  return found?.values[0]?.[0] as number | undefined;
}

/**
 * Splits a deletion's range around the readings that arrived after the deletion and must stay, for stores that delete only whole ranges.
 */
export async function unkeptRanges(store: Pick<Reader, 'query'>, where: string, { fromMs, toMs, atMs }: Erasure) {
  const marks = `"${MEASUREMENTS.deletion}" WHERE ${where} AND ("edit" = '${atMs}' OR "receivedMs" > ${atMs}) AND time < ${toMs}ms`;
  const keptMs = (await store.query(`SELECT "kept" FROM ${marks}`))[0]?.values.map(([ms]) => Number(ms)) ?? [];
  const ranges = [fromMs - 1, ...keptMs].map((ms, at) => ({ fromMs: ms + 1, toMs: keptMs[at] ?? toMs }));
  return ranges.filter((range) => range.fromMs < range.toMs);
}
