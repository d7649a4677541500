import type { Command } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';

/* The commands about device shadows. What carries them out is loaded when one is called. */
export function addShadowCommands(program: Command): void {
  const shadow = program
    .command('shadow')
    .description('how one device is to be, how it says that it is, and the difference')
    .addHelpText(
      'after',
      `
A change is agreed on by the gateways of the site. Without a majority it waits, and holds for whoever can be reached; when the
majority is back it is agreed on, unless somebody has changed the same setting meanwhile: that is a conflict, which
\`get\` shows and \`settle\` ends.

Examples:
  $ lattice shadow set pi intervalMs 1000
  $ lattice shadow get pi`,
    );
  options(shadow.command('get <device>'))
    .description('print the shadow of a device')
    .addHelpText(
      'after',
      '\nExit code 1 when there is none, or there is a conflict.\n\nExamples:\n  $ lattice shadow get pi\n  $ lattice shadow get pi --json',
    )
    .action(run(async (given, device) => (await load()).shadowGet(given, device)));
  options(shadow.command('set <device> <pairs...>'))
    .description('change what is desired of a device')
    .usage('[options] <device> <setting> <value> [<setting> <value> ...]')
    .addHelpText(
      'after',
      `
A value is JSON where it can be read as such, else text. Objects are merged; null takes a setting away.

Examples:
  $ lattice shadow set pi intervalMs 1000
  $ lattice shadow set pi calibration '{"temperature":{"offset":-0.4}}'`,
    )
    .action(run(async (given, device, pairs) => (await load()).shadowSet(given, device, pairs)));
  options(shadow.command('settle <device> <setting> <value>'))
    .description('end a conflict about a setting with a value, one of those shown or another')
    .addHelpText('after', '\nExample:\n  $ lattice shadow settle pi intervalMs 1000')
    .action(
      run(async (given, device, setting, value) => (await load()).shadowSettle(given, device, { setting, value })),
    );
  options(shadow.command('watch <device>'))
    .description('print the shadow after each change, until Ctrl-C')
    .addHelpText('after', '\nExample:\n  $ lattice shadow watch pi --json')
    .action(run(async (given, device) => (await load()).shadowWatch(given, device)));
}

function options(command: Command): Command {
  return command
    .option('--site <name>', 'site of the device (default: that of the data folder)')
    .addOption(dataOption())
    .addOption(jsonOption());
}

const load = () => import('./shadow.ts');
