/**
 * The rollup schema. Each level is a retention policy, with the same measurement names and tags as the raw data. Each numeric
 * field becomes five, timestamped at the start of the bucket:
 *
 *     temperature=21.5   →   temperature_sum, temperature_count (integer), temperature_min, temperature_max, temperature_last
 */
export const ROLLUP_BUCKET_MS = { '1m': 60_000, '1h': 3_600_000 } as const;
export type RollupLevel = keyof typeof ROLLUP_BUCKET_MS;
export const ROLLUP_LEVELS = Object.keys(ROLLUP_BUCKET_MS) as RollupLevel[];

export const ROLLUP_PARTS = ['sum', 'count', 'min', 'max', 'last'] as const;
export type RollupPart = (typeof ROLLUP_PARTS)[number];

export const rollupField = (metric: string, part: RollupPart): string => `${metric}_${part}`;
