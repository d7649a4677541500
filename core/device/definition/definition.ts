import { z } from 'zod';
import { LatticeError } from '../../base/errors/index.ts';
import { converterOf, DECLARED_METRICS_MAX, isMetricName, isNumericMetric, metricOf } from '../../protocol/index.ts';
import { defaultsSchema } from './settings.ts';
import type { DeviceDefinition, DeviceMethod, MetricDefinitions } from './types.d.ts';

const callback = z.custom((value) => typeof value === 'function', 'must be a function');
const metricName = z
  .string()
  .refine(isMetricName, 'must be a letter followed by at most 63 letters, digits or underscores')
  .refine((name) => !['ts', 'seq', 'boot', 'tq'].includes(name), 'is reserved');

export const secretNameSchema = z
  .string()
  .regex(/^[A-Za-z]\w{0,63}$/, 'must be a letter followed by at most 63 letters, digits or underscores');

const metricSchema = z.strictObject({
  unit: z.string().min(1).max(32).optional(),
  kind: z.enum(['measurement', 'counter', 'daily', 'net', 'amount', 'state', 'text', 'event']).optional(),
  label: z.string().min(1).max(64).optional(),
  decimals: z.int().min(0).max(12).optional(),
});

const metricsSchema = z.record(metricName, metricSchema).superRefine((metrics, context) => {
  const refuse = (message: string, ...path: string[]): void => context.addIssue({ code: 'custom', message, path });
  if (Object.keys(metrics).length > DECLARED_METRICS_MAX) refuse(`must be at most ${DECLARED_METRICS_MAX}`);
  for (const [name, { unit, kind }] of Object.entries(metrics)) {
    const known = metricOf(name);
    if (isNumericMetric(name) && (kind === 'state' || kind === 'text' || kind === 'event'))
      refuse('is always a number; choose another name', name);
    else if (known !== undefined && unit !== undefined && converterOf(name, unit) === undefined)
      refuse(
        `is stored in ${known.symbol || known.unit}, to which ${unit} does not convert; choose another name`,
        name,
      );
  }
});

const definitionSchema = z.strictObject({
  model: z.string().min(1).max(100).optional(),
  metrics: metricsSchema,
  settings: defaultsSchema.optional(),
  secrets: z.array(secretNameSchema).optional(),
  start: callback,
});

const topic = z.string().regex(/^[^#+\0]+$/, 'must be a topic without wildcards');
const filter = z.string().regex(/^(?!$)(?:(?:[^#+/\0]*|\+)\/)*(?:[^#+/\0]*|\+|#)$/, 'must be a topic filter');

const behaviorSchema = z.strictObject({
  read: callback,
  step: callback.optional(),
  switches: z
    .record(
      metricName.refine((name) => !isNumericMetric(name), 'is the name of a numeric metric'),
      callback,
    )
    .optional(),
  methods: z
    .record(
      z
        .string()
        .max(64)
        .refine((name) => name !== 'gpio', 'is reserved for the switches'),
      callback,
    )
    .optional(),
  onSettings: callback.optional(),
  imitate: z
    .strictObject({
      topic,
      payload: callback.optional(),
      retain: z.boolean().optional(),
      availability: z.strictObject({ topic, online: z.string(), offline: z.string() }).optional(),
      subscribe: z.array(filter).optional(),
      onMessage: callback.optional(),
      onConnect: callback.optional(),
    })
    .refine(({ subscribe, onMessage }) => !subscribe === !onMessage, 'needs both subscribe and onMessage, or neither')
    .optional(),
  stop: callback.optional(),
});
const instanceSchema = z.object(behaviorSchema.shape);

/** The faults of what `start` returned. An instance of a class may have members of its own. */
export function behaviorFaultsOf(behavior: unknown): string | undefined {
  return faultsOf(behavior?.constructor === Object ? behaviorSchema : instanceSchema, behavior);
}

/** Every fault with its path, or undefined if there is none. */
export function faultsOf(schema: z.ZodType, value: unknown): string | undefined {
  return schema
    .safeParse(value)
    .error?.issues.map((issue) => {
      const { message } = (issue.code === 'invalid_key' && issue.issues[0]) || issue;
      return issue.path.length === 0 ? message : `${issue.path.join('.')}: ${message}`;
    })
    .join('; ');
}

/** Checks a definition and returns it. It is plain data, so any copy of Lattice can run it. Throws DEVICE_DEFINITION_INVALID. */
export function defineDevice<
  M extends MetricDefinitions,
  S extends object = Record<never, never>,
  Methods extends Record<string, DeviceMethod> = Record<string, DeviceMethod>,
  Switch extends string = string,
>(definition: DeviceDefinition<M, S, Methods, Switch>): DeviceDefinition<M, S, Methods, Switch> {
  const faults = faultsOf(definitionSchema, definition);
  if (faults !== undefined) throw new LatticeError('DEVICE_DEFINITION_INVALID', `${faults}.`);
  return definition;
}
