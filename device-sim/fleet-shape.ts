import { z } from 'zod';
import { DATE_FORMATS, DECIMAL_MARKS, PRECISIONS } from '../core/inputs/data-files/options.ts';
import { isMeshName } from '../core/protocol/index.ts';
import { clockFaultSchema } from './clock/index.ts';
import { faultsSchema } from './faults/index.ts';
import { DIALECT_NAMES } from './firmware/index.ts';
import { DEFAULT_METRICS, metricsSchema } from './generators/metrics.ts';

import { prefixOf } from './model/file.ts';

export const nameSchema = z
  .string()
  .refine(isMeshName, 'a name must be 1 to 64 letters, digits, dots, dashes or underscores');
const qos = z.union([z.literal(0), z.literal(1)]).default(1);

const common = {
  dialect: z.enum(DIALECT_NAMES).default('lattice').describe('Firmware whose topics and payloads the devices use.'),
  qos: qos.describe('MQTT QoS of readings.'),
  qos0Share: z.number().min(0).max(1).default(0).describe('Fraction of devices that use QoS 0 regardless.'),
  sleeps: z
    .boolean()
    .default(false)
    .describe('Devices connect for each reading, and disconnect once it is acknowledged.'),
  faults: faultsSchema.describe('Faults to inject; `--truth FILE` records them.'),
  payloadBytes: z
    .strictObject({
      min: z.int().min(0).max(60_000).describe('Smallest size, in bytes.'),
      max: z.int().min(0).max(60_000).describe('Largest size, in bytes.'),
    })
    .refine(({ min, max }) => min <= max, { path: ['max'], message: 'must not be below min' })
    .optional()
    .describe('Pads payloads to a random size in this range. Default: no padding.'),
};

const simulatedFleetSchema = z.strictObject({
  kind: z.literal('simulated').describe('Devices with generated values.'),
  prefix: nameSchema.default('sim').describe('Devices are named {prefix}-001 and so on.'),
  count: z.int().min(1).max(100_000).describe('Number of devices.'),
  intervalMs: z.int().min(10).max(86_400_000).default(1_000).describe('Interval between readings.'),
  phaseJitter: z.boolean().default(true).describe("Spread the devices' sends over the interval."),
  ...common,
  devicesPerRoom: z.int().min(1).default(4).describe("Devices that share a room's noise and events."),
  metrics: metricsSchema.default(DEFAULT_METRICS).describe('Value generators, by metric name.'),
  clock: clockFaultSchema.optional().describe('Clock error of each device. Default: none.'),
});
export type SimulatedFleet = z.infer<typeof simulatedFleetSchema>;

const modelFleetSchema = z
  .strictObject({
    kind: z.literal('model').describe('Devices of a `defineDevice` module.'),
    file: z.string().min(1).describe("The module's path, from the working directory or else the scenario."),
    prefix: nameSchema.optional().describe("Devices are named {prefix}-001 and so on. Default: the file's name."),
    count: z.int().min(1).max(100_000).default(1).describe('Number of devices.'),
    intervalMs: z
      .int()
      .min(10)
      .max(86_400_000)
      .optional()
      .describe("Interval between readings. Default: the module's."),
    settings: z.record(z.string(), z.unknown()).default({}).describe("Replaces defaults of the module's settings."),
    phaseJitter: simulatedFleetSchema.shape.phaseJitter,
    ...common,
    clock: simulatedFleetSchema.shape.clock,
  })
  .transform((fleet) => ({ ...fleet, prefix: fleet.prefix ?? prefixOf(fleet.file) }));
export type ModelFleet = z.infer<typeof modelFleetSchema>;

const moteReplayFleetSchema = z.strictObject({
  kind: z.literal('mote-replay').describe('Replay of the bundled mote data set, in a loop.'),
  prefix: nameSchema.default('mote').describe('Devices are named {prefix}-1 to {prefix}-4.'),
  speed: z.number().min(0.01).max(500).default(1).describe('Speed factor; 1 is a reading every 5 s.'),
  ...common,
  withLabel: z.boolean().default(false).describe("Also publish the data set's event label (0 or 1)."),
});
export type MoteReplayFleet = z.infer<typeof moteReplayFleetSchema>;

const csvReplayFleetSchema = z.strictObject({
  kind: z.literal('csv-replay').describe('Replay of a CSV file, in a loop.'),
  prefix: nameSchema.default('csv').describe('Devices are named {prefix}-001 and so on.'),
  file: z
    .string()
    .min(1)
    .describe(
      'CSV path, from the working directory or else the scenario. Columns are read as by `lattice store import`.',
    ),
  keepNames: z.boolean().optional().describe('Keeps headings as metric names, like `--keep-names`. Default: false.'),
  timed: z.boolean().optional().describe('Rows keep their recorded intervals. Default: if `timeColumn` is set.'),
  timeColumn: z
    .string()
    .optional()
    .describe('Header of the timestamp column. Rows are replayed in order of time. Default: detected, if `timed`.'),
  timeZone: z.string().optional().describe("IANA time zone of timestamps without an offset. Default: this machine's."),
  dateFormat: z
    .enum(DATE_FORMATS)
    .optional()
    .describe('Order of day, month and year, or spreadsheet serial numbers. Default: detected.'),
  precision: z.enum(PRECISIONS).optional().describe('Unit of numeric timestamps. Default: detected.'),
  decimal: z.enum(DECIMAL_MARKS).optional().describe('Decimal mark, for numbers such as 1,013. Default: detected.'),
  separator: z.string().min(1).optional().describe('Field separator. Default: detected.'),
  encoding: z
    .string()
    .optional()
    .describe('Character encoding, such as windows-1252. Default: UTF-8, or UTF-16 with a byte order mark.'),
  missing: z
    .array(z.union([z.string(), z.number()]))
    .optional()
    .describe('Placeholders for a missing value, such as -999.'),
  deviceColumn: z.string().optional().describe('Header of the column that names the device. Default: detected.'),
  device: z.string().optional().describe('Replays only the rows of this device. Default: all rows.'),
  intervalMs: z
    .int()
    .min(10)
    .max(86_400_000)
    .default(1_000)
    .describe('Interval between rows that are not `timed`, and between loops.'),
  speed: z.number().min(0.001).max(1_000_000).default(1).describe('Speed factor; 60 is an hour per minute.'),
  count: z.int().min(1).max(100_000).default(1).describe('Number of devices, each starting at a different row.'),
  ...common,
});
export type CsvReplayFleet = z.infer<typeof csvReplayFleetSchema>;

export const MOTE_COUNT = 4;

export const fleetSchema = z.discriminatedUnion('kind', [
  simulatedFleetSchema,
  modelFleetSchema,
  moteReplayFleetSchema,
  csvReplayFleetSchema,
]);
/** `seedPrefix` is the original prefix of a fleet that was renamed, which keeps its random numbers. */
export type FleetShape = z.infer<typeof fleetSchema> & { seedPrefix?: string };

const ID_DIGITS_MIN = 3;

export function deviceIds(fleet: FleetShape): string[] {
  if (fleet.kind === 'mote-replay') return Array.from({ length: MOTE_COUNT }, (_, i) => `${fleet.prefix}-${i + 1}`);
  const digits = Math.max(ID_DIGITS_MIN, String(fleet.count).length);
  return Array.from({ length: fleet.count }, (_, i) => `${fleet.prefix}-${String(i + 1).padStart(digits, '0')}`);
}

/** Undefined if the metrics come from the fleet's file. */
export function metricsOf(fleet: FleetShape): string[] | undefined {
  switch (fleet.kind) {
    case 'simulated':
      return Object.keys(fleet.metrics);
    case 'mote-replay':
      return ['temperature', 'humidity'];
    case 'model':
    case 'csv-replay':
      return undefined;
  }
}
