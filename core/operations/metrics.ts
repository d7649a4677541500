import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { metricSettingSchema } from '../protocol/index.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';
import { meshName, ofDevice } from './devices.ts';
import { mayWait, storedUnits, typedLimit } from './limits.ts';

const value = z.union([z.number(), z.boolean(), z.string()]).nullable();
const metricViewSchema = recordSchema(
  'Metric',
  { device: z.string(), metric: z.string(), settings: metricSettingSchema },
  {
    value: value.describe('The latest value; null if it is unavailable.'),
    raw: value.describe('The latest value before calibration and the range check.'),
    unit: z.string().optional(),
    markedUnit: z
      .string()
      .optional()
      .describe('`Δ°C` for a difference of temperatures, `?°C` if it may be one, and `?` for an unknown unit.'),
    isEvent: z.boolean().optional().describe("`value` is then the last occurrence's, and no present value."),
    isUnitAssumed: z
      .boolean()
      .optional()
      .describe("Only the metric's name implies its unit. Without `unit`, that guess is too doubtful to use."),
    sinceMs: z.number().optional().describe('The receive time from which the settings apply.'),
    outOfRange: z.int().describe('Values that were outside the valid range, error values, or flagged as invalid.'),
    imported: z.boolean().optional().describe('The device has only stored history, and so no latest value.'),
    isWaiting: z.boolean().optional().describe('The device has not reported this metric yet.'),
    problem: z.string().optional().describe('Why a formula gives no value.'),
  },
);
export type MetricView = z.output<typeof metricViewSchema>;

export const metricChangedSchema = metricViewSchema.extend({
  warnings: z
    .array(z.string())
    .describe('Why some readings may not get the new settings yet.')
    .meta({ readOnly: true }),
});
export type MetricChanged = z.output<typeof metricChangedSchema>;

const { scale, offset, min, max, unit, label, states, counter, kind, optional, verbatim } = metricSettingSchema.shape;
const setRequestSchema = z.strictObject({
  metric: z.string().min(1).max(256),
  scale: scale.nullable(),
  offset: offset.nullable(),
  min: min.nullable(),
  max: max.nullable(),
  unit: unit.nullable(),
  sentIn: metricSettingSchema.shape.sentIn.nullable(),
  label: label.nullable(),
  states: states.nullable(),
  counter: counter.nullable(),
  kind: kind.nullable(),
  optional: optional.nullable(),
  verbatim: verbatim.nullable(),
});
export type SetRequest = z.output<typeof setRequestSchema>;

const namedSchema = setRequestSchema.pick({ metric: true });
const { formula, maxAgeMs } = metricSettingSchema.shape;
const addRequestSchema = namedSchema.extend({
  formula: formula.unwrap(),
  maxAgeMs: maxAgeMs.unwrap().exactOptional(),
  unit: unit.unwrap().exactOptional(),
  label: label.unwrap().exactOptional(),
  virtual: metricSettingSchema.shape.virtual.describe(
    'Default: true if the device has no login and no readings, and the formula reads only others.',
  ),
  mayWait,
});
export type AddRequest = z.output<typeof addRequestSchema>;

const all = z
  .boolean()
  .optional()
  .describe("`sentIn` and `label` also hold for every other device of this one's model or input rule, now and later.");
const unknownUnitSchema = z.object({
  device: z.string().describe('One of the devices.'),
  name: z.string().describe('Its label, or else its name.'),
  metric: z.string(),
  value,
  model: z.string().optional(),
  rule: z.string().optional().describe("The input rule's topic, for devices without a model."),
  devices: z.int().describe('How many devices of that model or rule lack the unit.'),
  choices: z.array(z.string()).describe('The likely units.'),
});
export type UnknownUnit = z.output<typeof unknownUnitSchema>;

const limit = typedLimit.nullish();
const change = { ...ofDevice, isSelfAudited: true, query: revisionQuery, response: metricChangedSchema } as const;

export const METRIC_SETTINGS = {
  list: operation('GET /device-metrics', "List the metrics of one or all of the site's devices, with their settings.", {
    scope: 'filter',
    console: true,
    query: z.object({
      device: meshName
        .or(z.string().regex(/^[\w.*-]{1,64}$/))
        .optional()
        .describe('A name or a pattern.'),
    }),
    response: z.array(metricViewSchema),
  }),
  unknownUnits: operation(
    'GET /unknown-units',
    'List the metrics whose unit must be confirmed, by model or input rule.',
    {
      console: true,
      response: z.array(unknownUnitSchema),
    },
  ),
  set: operation(
    'POST /devices/:site/:device/metrics',
    "Change a metric's calibration, valid range, kind, unit or label. An absent option is kept, and null clears one.",
    {
      ...change,
      audit: 'metric.set',
      body: setRequestSchema.extend({
        formula,
        maxAgeMs,
        offset: limit,
        min: limit,
        max: limit,
        storedUnits,
        all,
        mayWait,
      }),
    },
  ),
  add: operation(
    'POST /devices/:site/:device/metrics/add',
    'Add a metric that a formula computes, or replace its formula. The response has its present value.',
    { ...change, audit: 'metric.add', body: addRequestSchema.extend({ storedUnits }) },
  ),
  remove: operation('POST /devices/:site/:device/metrics/remove', 'Remove a computed metric. Its stored values stay.', {
    ...change,
    audit: 'metric.remove',
    body: namedSchema,
  }),
};
