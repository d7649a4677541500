import { MINUTE_MS } from '../../../core/base/time/units.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS, type RollupLevel } from '../../../core/protocol/index.ts';

/**
 * A rollup resolution: minutes or hours. Each has its own retention policy, so that it can be kept for a different time.
 * core/protocol/rollups.ts describes its points.
 */
export interface Level {
  /** The rollup level's name, which is also the name of its retention policy. */
  name: LevelName;
  bucketMs: number;
  /** The bucket length as an InfluxQL duration. */
  bucket: string;
  /** The level to compute from. Default: the raw readings in the default policy. */
  source?: LevelName;
  /** Delay after a bucket ends before it is computed, to wait for late data. Later data causes a recomputation. */
  restMs: number;
}

export type LevelName = RollupLevel;

export const LEVELS: readonly Level[] = [
  // Minute rollups need no delay, since gateways report a minute's readings only some seconds after it ends.
  { name: '1m', bucketMs: MINUTE_MS, bucket: '1m', restMs: 0 },
  { name: '1h', bucketMs: ROLLUP_BUCKET_MS['1h'], bucket: '1h', source: '1m', restMs: 3 * MINUTE_MS },
];

export const MEASUREMENT = MEASUREMENTS.reading;
