import type { Quantity } from '../../core/device/setup/sensor-catalog.ts';
import type { MetricName } from '../../core/protocol/index.ts';
import type { ReadKind } from '../read-scheduler.ts';
import type { SensorFs } from '../sensor-fs.ts';

/** One measured value. A sensor that does not respond gives no sample, never a stale one. */
export interface Sample {
  /** A stable id, as long as the sensor is plugged in at the same place. */
  sensor: string;
  metric: MetricName | 'under_voltage' | 'throttled';
  value: number | boolean;
}

/** Reads all sensors of one kind, rediscovering them each time to support hot-plugging. Never rejects. */
export type Driver = (fs: SensorFs) => Promise<Sample[]>;

export interface Channel {
  sensor: string;
  quantity: Quantity;
  /** The value in the quantity's sysfs unit; undefined if the measurement failed. Never rejects. */
  read(): Promise<number | undefined>;
}

/** A chip whose reads block while it measures, so it needs its own deadline. */
export interface Device {
  id: string;
  kind: ReadKind;
  /** Attached by the user, as opposed to built into the machine. */
  isExternal: boolean;
  /** The pause before a failed measurement is repeated. Default: none. */
  retryMs?: number | undefined;
  channels: Channel[];
}

/** Lists the devices of one kernel subsystem without measuring. Never rejects. */
export type DeviceScanner = (fs: SensorFs) => Promise<Device[]>;
