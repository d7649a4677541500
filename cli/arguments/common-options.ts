import { type Command, InvalidArgumentError, Option } from 'commander';
import { io } from '../../core/base/command/io.ts';
import { serviceFolder } from '../../core/base/files/service-folder.ts';

/* Shared command options. Imports little besides commander, so that every command starts fast. */

export const whole =
  (min: number, max: number) =>
  (text: string): number => {
    const value = Number(text);
    if (!Number.isInteger(value) || value < min || value > max) {
      throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
    }
    return value;
  };

export const factor =
  (min: number, max: number) =>
  (text: string): number => {
    const value = Number(text);
    if (!(value >= min && value <= max)) throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`);
    return value;
  };

export function decimal(text: string): number {
  if (text.trim() !== '' && Number.isFinite(Number(text))) return Number(text);
  throw new InvalidArgumentError('Give a number, such as -0.5.');
}

/** A limit with an optional unit, which the gateway converts. */
export function amount(text: string): number | string {
  return /^\s*[-+−]?[\d.]/.test(text) && !Number.isFinite(Number(text)) ? text : decimal(text);
}

export const dataOption = (): Option =>
  new Option('--data <dir>', 'data folder of the mesh').default(serviceFolder() ?? '.lattice');
export const jsonOption = (): Option => new Option('--json', 'machine-readable output').default(false);
export const meshOptions = <C extends Command>(command: C): C =>
  command.addOption(dataOption()).addOption(jsonOption());
export const encryptionOption = (): Option =>
  new Option(
    '--encryption-key-file <file>',
    'encrypt the data folder, including existing data, with this key; see `lattice encryption` (default: last used, else no encryption)',
  );
export const configOption = (): Option => new Option('--config <file>', 'YAML configuration').makeOptionMandatory();

/** Options for commands that connect to one broker. */
export function connectionOptions<C extends Command>(command: C): C {
  return command
    .addOption(dataOption())
    .option('--broker <url>', "broker URL, such as mqtt://127.0.0.1:1884 (default: the mesh's first broker)")
    .option('--username <name>', 'username (default: the operator, for this mesh only)')
    .option('--password <word>', "password (default: the operator's, for this mesh only)");
}

/** Wraps a function that resolves with an exit code as a commander action. */
// biome-ignore lint/suspicious/noExplicitAny: commander hands over options and arguments untyped; each is checked by its parser.
export function run(command: (options: any, ...args: any[]) => Promise<number>) {
  // biome-ignore lint/suspicious/noExplicitAny: see above.
  return async (...args: any[]): Promise<void> => {
    const [positional, options] = [args.slice(0, -2), args.at(-2)];
    io().exitCode = await command(options, ...positional);
  };
}

/** Makes the command and its subcommands throw usage errors instead of exiting. */
export function overrideExits(command: Command): void {
  command.exitOverride();
  for (const each of command.commands) overrideExits(each);
}

export const qosOption = (): Option =>
  new Option('--qos <n>', 'quality of service, 0 to 2').default(1).argParser(whole(0, 2));
