import { MEASUREMENTS, ROLLUP_BUCKET_MS, type RollupLevel } from '../../../core/protocol/index.ts';

export const MINUTE_MS = ROLLUP_BUCKET_MS['1m'];

/**
 * What is rolled up into what. Each level is a retention policy of the store, so that each is kept for as long as one wants; core/protocol/rollups.ts says
 * what its points look like.
 */
export interface Level {
  /** Of the retention policy too. */
  name: LevelName;
  bucketMs: number;
  /** As InfluxQL writes it. */
  bucket: string;
  /** The policy that it is computed from; the default policy, with the readings themselves, when left out. */
  source?: LevelName;
  /** How long a bucket rests after its end, so that the last of what belongs into it is there: one that comes later costs another run. */
  restMs: number;
}

export type LevelName = RollupLevel;

export const LEVELS: readonly Level[] = [
  // Gateways tell of a minute some seconds after its end.
  { name: '1m', bucketMs: MINUTE_MS, bucket: '1m', restMs: 0 },
  { name: '1h', bucketMs: ROLLUP_BUCKET_MS['1h'], bucket: '1h', source: '1m', restMs: 3 * MINUTE_MS },
];

/** What is rolled up: readings of the fleet. */
export const MEASUREMENT = MEASUREMENTS.reading;
