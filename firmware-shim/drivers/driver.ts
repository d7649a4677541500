import type { MetricName } from '../../core/protocol/index.ts';
import type { SensorFs } from '../sensor-fs.ts';

/** One value of one sensor. A sensor that does not answer gives no sample: never a stale value. */
export interface Sample {
  /** Which sensor: the same whenever it is plugged in at the same place. */
  sensor: string;
  metric: MetricName | 'under_voltage' | 'throttled';
  value: number | boolean;
}

/** Reads all sensors of one kind; finds them anew each time, so that they can be plugged in and out. Never rejects. */
export type Driver = (fs: SensorFs) => Promise<Sample[]>;
