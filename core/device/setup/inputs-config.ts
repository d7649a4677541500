import { z } from 'zod';
import { DAY_MS } from '../../base/time/units.ts';
import { isMetricName } from '../../protocol/index.ts';

const name = z
  .string()
  .refine(isMetricName, 'a name must start with a letter, and have letters, digits or underscores');
const columns = z
  .array(z.string().min(1).max(100))
  .min(1)
  .refine((names) => new Set(names).size === names.length, 'has a name twice')
  .optional()
  .describe('Metric names for a row of bare values, such as `21.5,40`.');
const intervalMs = z.int().min(100).max(DAY_MS);

const serialSchema = z.strictObject({
  path: z.string().startsWith('/').describe('The port. A path in /dev/serial/by-id stays the same after replugging.'),
  baud: z.int().min(50).max(4_000_000).default(9_600).describe('Baud rate.'),
  dataBits: z.literal([7, 8]).default(8).describe('Data bits.'),
  parity: z.enum(['none', 'even', 'odd']).default('none').describe('Parity.'),
  stopBits: z.literal([1, 2]).default(1).describe('Stop bits.'),
  columns,
  silenceMsMax: z
    .int()
    .min(100)
    .max(7 * DAY_MS)
    .default(300_000)
    .describe('Its metrics are unavailable after this long without a reading.'),
});
export type SerialConfig = z.infer<typeof serialSchema>;

const commandSchema = z.strictObject({
  run: z
    .union([z.string().min(1), z.array(z.string()).min(1)])
    .describe('A command line for /bin/sh, or a program and its arguments as a list.'),
  intervalMs: intervalMs.default(60_000).describe('Time between starts. Runs never overlap.'),
  timeoutMs: intervalMs.default(10_000).describe('The command and its child processes are killed after this long.'),
  columns,
});
export type CommandConfig = z.infer<typeof commandSchema>;

const modbusSchema = z.strictObject({
  url: z.string().describe('The unit, as in `rtu:///dev/ttyUSB0?unit=1&baud=9600` or `tcp://HOST:502/1`.'),
  map: z
    .union([z.string(), z.record(z.string(), z.unknown())])
    .describe('The name of a shipped register map, the path of a map file, or the map itself.'),
  intervalMs: intervalMs.default(10_000).describe('Polling interval.'),
});
export type ModbusConfig = z.infer<typeof modbusSchema>;

/** These keys come from the configuration file, or from a signed change (see setup/). A plain shadow setting cannot change them. */
export const inputsShape = {
  serial: z.record(name, serialSchema).default({}).describe('Serial ports that print readings, by name.'),
  commands: z.record(name, commandSchema).default({}).describe('Commands that print readings, by name.'),
  modbus: z.record(name, modbusSchema).default({}).describe('Modbus units to poll, by name.'),
};
export type InputsConfig = z.infer<z.ZodObject<typeof inputsShape>>;

export function inputNames({ serial, commands, modbus }: InputsConfig): string[] {
  return [serial, commands, modbus].flatMap(Object.keys);
}

/** Refuses a name or a port that two inputs share. Only Modbus units can share a port. */
export function checkInputs(config: InputsConfig, context: z.RefinementCtx): void {
  const names = inputNames(config);
  const twice = names.find((each, at) => names.indexOf(each) < at);
  if (twice !== undefined) context.addIssue(`two inputs are named ${twice}`);
  const paths = Object.values(config.serial).map(({ path }) => path);
  const urls = Object.values(config.modbus).map(({ url }) => `${url.replace('?', '/')}/`);
  const shared = paths.find((path, at) => paths.indexOf(path) < at || urls.some((url) => url.includes(`//${path}/`)));
  if (shared !== undefined) context.addIssue(`two inputs use the port ${shared}`);
}
