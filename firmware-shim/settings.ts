import { z } from 'zod';
import { BACKFILL_ORDERS, SettingsFile } from '../core/device/uplink/index.ts';
import {
  isHumidity,
  isProbeMarker,
  limitHumidity,
  type MetricValue,
  rescalesMarker,
  type Values,
} from '../core/protocol/index.ts';

const intervalMs = z.int().min(100).max(86_400_000);

const settingSchemas = {
  /** Sampling interval. */
  intervalMs,
  /** Default: publish every sample. See reporting.ts. */
  publishIntervalMs: intervalMs,
  /** Per metric: the change from the last published value that triggers a publish. */
  deadBand: z.record(z.string(), z.number().min(0)),
  /** Order for publishing buffered readings; see core/device/uplink/publisher.ts. */
  backfill: z.enum(BACKFILL_ORDERS),
  /** False stops the search for the site by mDNS. */
  discovery: z.boolean(),
  /** Per metric: value * scale + offset. */
  calibration: z.record(
    z.string(),
    z.strictObject({ scale: z.number().exactOptional(), offset: z.number().exactOptional() }),
  ),
};
export const SETTING_NAMES = Object.keys(settingSchemas);
export type Settings = { [Name in keyof typeof settingSchemas]?: z.infer<(typeof settingSchemas)[Name]> };

export function calibrated(values: Values, { calibration = {} }: Settings): Record<string, MetricValue | null> {
  const entries = Object.entries(values).map(([metric, value]): [string, MetricValue | null] => {
    const by = Object.hasOwn(calibration, metric) ? calibration[metric] : undefined;
    if (by === undefined || typeof value !== 'number') return [metric, value];
    // Leave a probe's error value, such as -127, uncalibrated, so that the gateway can recognize and report it.
    if (isProbeMarker(metric, value) && !rescalesMarker(by.scale)) return [metric, value];
    const scaled = Number((value * (by.scale ?? 1) + (by.offset ?? 0)).toPrecision(12));
    const limited = isHumidity(metric) ? limitHumidity(value, scaled) : scaled;
    return [metric, Number.isNaN(limited) ? null : limited];
  });
  return Object.fromEntries(entries);
}

export function openSettings(path: string, onDamaged: (reason: string) => void): Promise<SettingsFile<Settings>> {
  return SettingsFile.open({ path, schemas: settingSchemas, onDamaged });
}
