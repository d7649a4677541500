import { z } from 'zod';
import { isMetricName } from '../../core/protocol/index.ts';

const noise = z.strictObject({
  sd: z.number().min(0).describe("Standard deviation, in the metric's unit."),
  timeS: z.number().positive().describe('Correlation time.'),
});

const common = {
  decimals: z.int().min(0).max(6).default(2).describe('Decimal places.'),
  min: z.number().optional().describe('Lowest value.'),
  max: z.number().optional().describe('Highest value.'),
};

const diurnalSchema = z.strictObject({
  kind: z.literal('diurnal').describe('Daily cycle.'),
  mean: z.number().describe('Mean value.'),
  amplitude: z.number().min(0).describe('Peak deviation from the mean.'),
  peakHour: z.number().min(0).max(24).default(15).describe('Hour of the day with the highest value.'),
  noise: noise.optional().describe('Noise of each sensor.'),
  room: noise.optional().describe('Noise shared by the sensors of a room.'),
  spreadSd: z.number().min(0).default(0).describe('Standard deviation of the fixed per-device offset.'),
  ...common,
});

const coupledSchema = z.strictObject({
  kind: z.literal('coupled').describe('Linear function of another metric.'),
  to: z.string().describe('Diurnal metric to follow.'),
  mean: z.number().describe('Mean value.'),
  slope: z.number().describe('Change per unit that the other metric is above its mean.'),
  noise: noise.optional().describe('Noise of each sensor.'),
  ...common,
});

const walkSchema = z.strictObject({
  kind: z.literal('walk').describe('Bounded random walk.'),
  start: z.number().describe('Initial value.'),
  sdPerMinute: z.number().min(0).describe('Standard deviation of the change in one minute.'),
  ...common,
  min: z.number().describe('Lowest value.'),
  max: z.number().describe('Highest value.'),
});

const batterySchema = z.strictObject({
  kind: z.literal('battery').describe('Battery discharge curve.'),
  startPercent: z.number().min(0).max(100).default(100).describe('Initial charge.'),
  startSpreadPercent: z.number().min(0).max(100).default(0).describe('Largest random cut in initial charge.'),
  lifetimeH: z.number().positive().describe('Hours until empty.'),
  ...common,
});

const eventsSchema = z.strictObject({
  kind: z.literal('events').describe('Random on/off events, such as a door opening.'),
  rest: z.number().default(0).describe('Value between events.'),
  active: z.number().default(1).describe('Value during an event.'),
  everyS: z.number().positive().describe('Mean gap between events.'),
  durationS: z.number().positive().describe('Length of an event.'),
  ofRoom: z.boolean().default(false).describe('Share events among the sensors of a room.'),
  ...common,
});

const metricSchema = z.discriminatedUnion('kind', [
  diurnalSchema,
  coupledSchema,
  walkSchema,
  batterySchema,
  eventsSchema,
]);
export type MetricShape = z.infer<typeof metricSchema>;
export type CoupledShape = z.infer<typeof coupledSchema>;

export const metricsSchema = z.record(z.string(), metricSchema).superRefine((metrics, context) => {
  const fault = (path: string[], message: string): void => context.addIssue({ code: 'custom', path, message });
  if (Object.keys(metrics).length === 0) fault([], 'a fleet needs at least one metric');
  for (const [name, shape] of Object.entries(metrics)) {
    if (!isMetricName(name))
      fault([name], 'a metric name must be letters, digits or underscores, starting with a letter');
    if (shape.min !== undefined && shape.max !== undefined && shape.min >= shape.max) {
      fault([name, 'max'], 'must be above min');
    }
    if (shape.kind === 'coupled' && metrics[shape.to]?.kind !== 'diurnal') {
      fault([name, 'to'], `"${shape.to}" is not a diurnal metric of this fleet`);
    }
    if (shape.kind === 'walk' && (shape.start < shape.min || shape.start > shape.max)) {
      fault([name, 'start'], 'must be between min and max');
    }
  }
});
export type MetricShapes = z.infer<typeof metricsSchema>;

/** A battery-powered indoor climate sensor. */
export const DEFAULT_METRICS: MetricShapes = metricsSchema.parse({
  temperature: {
    kind: 'diurnal',
    mean: 21.5,
    amplitude: 2,
    noise: { sd: 0.08, timeS: 60 },
    room: { sd: 0.5, timeS: 900 },
    spreadSd: 0.4,
  },
  humidity: {
    kind: 'coupled',
    to: 'temperature',
    mean: 45,
    slope: -2.2,
    noise: { sd: 0.3, timeS: 120 },
    min: 0,
    max: 100,
  },
  co2: { kind: 'walk', start: 650, sdPerMinute: 12, min: 410, max: 1_800, decimals: 0 },
  battery: { kind: 'battery', startSpreadPercent: 40, lifetimeH: 4_000, decimals: 1 },
});
