import { z } from 'zod';
import { DEVICES_MAX } from '../../../core/base/process/index.ts';

/** Default metrics, with their noise floors: quantities that normally change gradually. */
const METRICS = { temperature: 0.2, humidity: 0.5, pressure: 0.5, co2: 10 };

export const anomaliesConfigSchema = z.strictObject({
  enabled: z.boolean().default(true).describe('Detect anomalies.'),
  metrics: z
    .record(z.string(), z.number().positive())
    .default(METRICS)
    .describe('Metrics to monitor, each with its noise floor in its own unit; an alert needs 12 times that.'),
  devicesMax: z
    .int()
    .min(1)
    .default(Math.max(50_000, DEVICES_MAX))
    .describe('Devices monitored; more are skipped and counted. Default: 50,000 to 250,000, by memory.'),
});
export type AnomaliesConfig = z.infer<typeof anomaliesConfigSchema>;
