import type { MetricName } from '../../core/protocol/index.ts';
import type { ReadKind } from '../read-scheduler.ts';
import type { SensorFs } from '../sensor-fs.ts';
import type { Quantity } from './catalog.ts';

/** One value of one sensor. A sensor that does not answer gives no sample: never a stale value. */
export interface Sample {
  /** Which sensor: the same whenever it is plugged in at the same place. */
  sensor: string;
  metric: MetricName | 'under_voltage' | 'throttled';
  value: number | boolean;
}

/** Reads all sensors of one kind; finds them anew each time, so that they can be plugged in and out. Never rejects. */
export type Driver = (fs: SensorFs) => Promise<Sample[]>;

export interface Channel {
  /** As in Sample. */
  sensor: string;
  quantity: Quantity;
  /** The value in the quantity's sysfs unit; undefined if the measurement failed. Never rejects. */
  read(): Promise<number | undefined>;
}

/** A chip whose reads block while it measures, so that it needs a deadline of its own. */
export interface Device {
  id: string;
  kind: ReadKind;
  /** Attached by the user, as opposed to built into the machine. */
  isExternal: boolean;
  channels: Channel[];
}

/** Lists the devices of one kernel subsystem without measuring. Never rejects. */
export type DeviceScanner = (fs: SensorFs) => Promise<Device[]>;
