import { dataOption, jsonOption } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { whereOption } from '../../arguments/where.ts';

export function addShadowCommands(program: Command): void {
  const shadow = program
    .command('shadow')
    .description('show or change a device shadow')
    .details(`
A shadow holds desired and reported state and their delta. Without a quorum, a change stays pending but applies to
reachable devices. It commits when quorum returns, unless the same setting changed meanwhile: \`get\` shows that
conflict and \`settle\` resolves it.

Only the shim applies calibration; \`lattice metric set\` corrects any device.

Examples:
  $ lattice shadow set pi intervalMs 1000
  $ lattice shadow get pi`);
  options(shadow.command('get [device]'))
    .description('print the shadow of a device, or of those that a pattern or --where selects')
    .addOption(whereOption())
    .details(
      '\nExit code 1 if the shadow is missing or has a conflict.\n\nExamples:\n  $ lattice shadow get pi\n  $ lattice shadow get pi --json',
    )
    .run(async (given, device) =>
      isSelector(given, device)
        ? (await import('./selected.ts')).getSelected(given, device)
        : (await load()).shadowGet(given, device),
    );
  options(shadow.command('set <device> <pairs...>'))
    .description('change the desired state of a device, or of those that a pattern or --where selects')
    .addOption(whereOption())
    .option('--dry-run', 'only show the devices')
    .usage('[options] [device] <setting> <value> [<setting> <value> ...]')
    .details(`
Values are parsed as JSON, falling back to text. Objects are merged; null deletes a setting, and the device returns
to its own value. A warning names each setting that the device refuses, or does not confirm in about 2 s.
Exit code 1 if it refuses one in that time. With a pattern or --where, the command does not wait for the devices.

Examples:
  $ lattice shadow set pi intervalMs 1000
  $ lattice shadow set pi calibration '{"temperature":{"offset":-0.4}}'
  $ lattice shadow set --where 'location=Store 01' intervalMs 1000`)
    .run(async (given, device, pairs) =>
      isSelector(given, device) || given.dryRun
        ? (await import('./selected.ts')).setSelected(given, [device, ...pairs])
        : (await load()).shadowSet(given, device, pairs),
    );
  options(shadow.command('settle <device> <setting> <value>'))
    .description('resolve a conflict by setting a value')
    .details('\nExample:\n  $ lattice shadow settle pi intervalMs 1000')
    .run(async (given, device, setting, value) => (await load()).shadowSettle(given, device, { setting, value }));
  options(shadow.command('watch <device>'))
    .description('print the shadow after each change, until Ctrl-C')
    .details('\nExample:\n  $ lattice shadow watch pi --json')
    .run(async (given, device) => (await load()).shadowWatch(given, device));
}

function options(command: Command): Command {
  return command
    .option('--site <name>', 'site of the device (default: from the data folder)')
    .addOption(dataOption())
    .addOption(jsonOption());
}

const isSelector = ({ where }: { where?: string[] }, device = '*'): boolean => !!where || device.includes('*');
const load = () => import('./shadow.ts');
