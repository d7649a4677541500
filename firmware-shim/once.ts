import pino from 'pino';
import { io } from '../core/base/command/io.ts';
import { escapeControls } from '../core/base/command/terminal.ts';
import { systemClock as clock } from '../core/base/time/index.ts';
import { encodeReading, type Values } from '../core/protocol/index.ts';
import type { ShimConfig } from './config.ts';
import { nodeSensorFs } from './sensor-fs.ts';
import { SensorNames } from './sensor-names.ts';
import { Sensors } from './sensors.ts';

const say = (text: string): unknown => io().stderr.write(`${escapeControls(text)}\n`);

/** Prints one reading of the sensors and the configured commands. Resolves with exit code 1 if it is empty, or a command failed. */
export async function printOnce(sysfsRoot: string, config: ShimConfig | undefined): Promise<number> {
  const names = new SensorNames();
  const isEnabled = (driver: keyof ShimConfig['drivers']): boolean => config?.drivers[driver] ?? true;
  const metrics = await new Sensors({ fs: nodeSensorFs(sysfsRoot), clock, names, isEnabled }).read();
  const inputs = config?.updates ? (await import('./setup/index.ts')).withSavedInputs(config, say) : config;
  const hasFailed = inputs !== undefined && !(await runCommands(inputs, names, metrics));
  const tsMs = clock.wallMs();
  io().stdout.write(`${encodeReading({ tsMs, seq: undefined, boot: undefined, timeQuality: 'est', metrics })}\n`);
  if (Object.keys(metrics).length > 0) return Number(hasFailed);
  io().stderr.write(`No sensor was found under ${sysfsRoot}: it must contain sys/ and proc/.\n`);
  return 1;
}

/** Adds the commands' values to `metrics`, and prints their problems. Resolves with whether all gave a reading. */
async function runCommands(
  { commands, serial, modbus }: ShimConfig,
  names: SensorNames,
  metrics: Values,
): Promise<boolean> {
  // A running shim may hold the port, and opening it resets most Arduinos.
  for (const name of Object.keys({ ...serial, ...modbus })) say(`${name}: --once reads no serial port or Modbus unit.`);
  const [{ runCommand }, { Input }] = await Promise.all([import('./inputs/command.ts'), import('./inputs/input.ts')]);
  const write = (line: string): void => {
    const { input, status, stderr, reason } = JSON.parse(line);
    for (const text of String(status ?? stderr ?? reason).split('\n')) say(`${input}: ${text}`);
  };
  const record = async (values: Values): Promise<void> => void Object.assign(metrics, values);
  const deps = { clock, log: pino({ level: 'warn' }, { write }), names, latestMs: () => clock.wallMs(), record };
  const results: boolean[] = [];
  for (const [name, command] of Object.entries(commands))
    results.push(await runCommand(new Input(name, deps), command, new AbortController().signal));
  return !results.includes(false);
}
