/**
 * How rollups stand in a time-series store, so that whoever writes them and the store that reads them agree. A level is a retention policy of the database; a
 * measurement has its own name there and its series their own tags; each number becomes five fields, at the start of its bucket:
 *
 *     temperature=21.5   →   temperature_sum, temperature_count (a whole number), temperature_min, temperature_max, temperature_last
 */
export const ROLLUP_BUCKET_MS = { '1m': 60_000, '1h': 3_600_000 } as const;
export type RollupLevel = keyof typeof ROLLUP_BUCKET_MS;
export const ROLLUP_LEVELS = Object.keys(ROLLUP_BUCKET_MS) as RollupLevel[];

export const ROLLUP_PARTS = ['sum', 'count', 'min', 'max', 'last'] as const;
export type RollupPart = (typeof ROLLUP_PARTS)[number];

export const rollupField = (metric: string, part: RollupPart): string => `${metric}_${part}`;
