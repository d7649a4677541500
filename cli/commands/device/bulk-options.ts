import { InvalidArgumentError, Option } from 'commander';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { parseAttribute } from '../../../core/operations/device-batches.text.ts';
import { yesOption } from '../../arguments/account-options.ts';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { whereOption } from '../../arguments/where.ts';

export const withSelector = (command: Command): Command => command.addOption(whereOption()).addOption(yesOption());

/** Whether a command is about several devices. Throws USAGE if it names none. */
export function isBulk(name: string | undefined, { where }: { where?: string[] }): boolean {
  if (name === undefined && where === undefined)
    throw new LatticeError('USAGE', "Give a device's name, a pattern such as 'fr-*', or --where.");
  return where !== undefined || name?.includes('*') === true;
}

export const loginsOption = (): Option =>
  new Option('--logins <file>', 'private CSV file for the new logins, numbered if it exists (default: logins.csv)');

export const attributeOption = (): Option =>
  new Option('--attribute <key=value>', 'such as type=freezer; key= removes it (repeatable)').argParser(
    (text, earlier: Record<string, string> | undefined) => {
      const [key, value = ''] = parseAttribute(text) ?? [];
      if (key === undefined) throw new InvalidArgumentError('Write KEY=VALUE, or KEY= to remove it.');
      return { ...earlier, [key]: value };
    },
  );

export function addDeviceImportCommand(device: Command): void {
  meshOptions(device.command('import <file>'))
    .description('add or update many devices from a CSV or JSON file')
    .details(`
The columns are device, and optionally kind, label and location. Any other column is an attribute.
An empty cell removes the value, and an absent column keeps it. An empty kind keeps the present one.
Nothing is changed while a row is bad. After an interruption, repeat the command. - reads standard input.

  device,kind,label,location,type,max
  fr-001,tasmota,Freezer 1,Store 01,freezer,-15

Examples:
  $ lattice device import devices.csv --dry-run
  $ lattice device import devices.csv --logins store-01-logins.csv
  $ lattice device list --csv > devices.csv`)
    .option('--dry-run', 'only show what would change', false)
    .addOption(loginsOption())
    .option('--encoding <name>', 'such as windows-1252 (default: UTF-8, or UTF-16 with a byte order mark)')
    .run(async (options, file) => (await import('./import.ts')).deviceImport(file, options));
}
