import { z } from 'zod';

/** How a gateway polls a device. It is published when it changes, and holds no secrets. */
export const pollStateSchema = z
  .object({
    source: z.string().max(2_048),
    everyMs: z.int(),
    /** The zone in which the device's local times are read. */
    timeZone: z.string().max(64).optional(),
    /** The gateway. */
    node: z.string().max(64),
    /** The `updatedMs` of the account record whose settings are in force. */
    revision: z.int(),
    /** The metrics that can be switched. */
    outputs: z.array(z.string().max(100)).max(256),
    /** The result of the last poll. */
    state: z.enum(['ok', 'partial', 'failed']),
    /** The last error, and when it began. */
    error: z.string().max(300).optional(),
    errorMs: z.int().optional(),
  })
  .meta({ id: 'PollState' });
export type PollState = z.infer<typeof pollStateSchema>;

/** The most metrics, and the most switches, that a device's `meta` message describes. */
export const DECLARED_METRICS_MAX = 64;
const declaredMetricSchema = z.object({
  unit: z.string().max(32).optional(),
  kind: z.enum(['measurement', 'counter', 'daily', 'net', 'amount', 'state', 'event']).optional(),
  label: z.string().max(64).optional(),
});

/** A device's self-description, retained on its `meta` topic. */
export const deviceMetaSchema = z
  .object({
    name: z.string().min(1).max(128),
    /** `lattice-sim`, `lattice-shim`, or the hardware vendor. */
    manufacturer: z.string().max(128).default('unknown'),
    model: z.string().max(128).default('unknown'),
    software: z.string().max(64).optional(),
    /** The manufacturer and model that a Zigbee device itself reports, whatever its brand: `_TZ3000_ksw8qtmt/TS011F`. */
    zigbeeModel: z.string().max(128).optional().catch(undefined),
    source: z.enum(['simulated', 'replay', 'sensor', 'unknown']).default('unknown'),
    area: z.string().max(128).optional(),
    /** The longest time between readings that the device declares, such as a battery sensor's wake-up period. */
    reportIntervalMs: z.int().min(1_000).max(604_800_000).optional().catch(undefined),
    // Other devices' messages may use this key for something else.
    poll: pollStateSchema.optional().catch(undefined),
    /**
     * For each sensor input configured in Lattice's firmware shim, the name of the metric that shows whether the input has failed. That
     * metric is either a status text, or a GPIO value that becomes unavailable on failure.
     */
    inputs: z.array(z.string().max(128)).max(256).optional().catch(undefined),
    /** The units, kinds and labels of the device's metrics. A known metric keeps its standard unit, and the user's settings come first. */
    metrics: z
      .record(z.string().max(64), declaredMetricSchema)
      .refine((metrics) => Object.keys(metrics).length <= DECLARED_METRICS_MAX)
      .optional()
      .catch(undefined),
    /** The switches that the device's `gpio` method sets. */
    outputs: z.array(z.string().max(64)).max(DECLARED_METRICS_MAX).optional().catch(undefined),
    /** Whether the `gpio` method takes `leaseMs`, after which the device turns the switch off by itself. */
    hasLeases: z.boolean().optional().catch(undefined),
    /** The name of the artifact that the device accepts as an OTA update, or false for none. Absent if the device does not say. */
    updates: z.string().max(128).or(z.literal(false)).optional().catch(undefined),
    /** Whether the device runs programs from `lattice deploy`. */
    runsApps: z.boolean().optional().catch(undefined),
  })
  .meta({ id: 'DeviceMeta' });

export type DeviceMeta = z.infer<typeof deviceMetaSchema>;

/** The status texts that Lattice's firmware shim reports for a sensor input that has not failed. Any other text describes a failure. */
export const INPUT_STATUS = { ok: 'ok', waiting: 'Waiting for a reading.' };

/** The manufacturer of the devices of `lattice sim`, which marks them as simulated. */
export const SIMULATOR = 'lattice-sim';
/** The `boot` field of simulated history, which distinguishes it from an import. */
export const SIMULATED_BOOT = 'simulated';
