import { type Command, Option } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';

const siteOption = (): Option =>
  new Option('--site <name>', 'a site, as often as needed (default: that of the data folder)').argParser(
    (name: string, before: string[] | undefined) => [...(before ?? []), name],
  );

/* The commands about what devices are to do. What carries them out is loaded when one is called. */
export function addFleetCommands(program: Command): void {
  const fleet = program
    .command('fleet')
    .description('what devices are to do: changed over several sites, at all or at none');

  fleet
    .command('set')
    .description('give devices settings, at all of the sites or at none')
    .argument('<pairs...>', 'DEVICE/SETTING VALUE, as often as needed; null takes a setting away')
    .addOption(siteOption())
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
A value is JSON where it can be read as such, else text. When a site cannot vote in time, or somebody else changes the same
device at the same time, nothing is changed anywhere (TRANSACTION_ABORTED).

Examples:
  $ lattice fleet set pump/mode eco
  $ lattice fleet set --site north --site south pump/intervalS 30 pump/mode eco
  $ lattice fleet set pump/mode null`,
    )
    .action(run(async (options, pairs) => (await import('./fleet.ts')).fleetSet(options, pairs)));

  fleet
    .command('get <device>')
    .description('what a device is to do')
    .addOption(siteOption())
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText('after', '\nExample:\n  $ lattice fleet get pump --site north --site south')
    .action(run(async (options, device) => (await import('./fleet.ts')).fleetGet(options, device)));

  fleet
    .command('status')
    .description('the sites, and the changes that wait or are in doubt')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nExit code 1 while a site is away or a change is in doubt.\n\nExample:\n  $ lattice fleet status --json',
    )
    .action(run(async (options) => (await import('./fleet.ts')).fleetStatus(options)));
}
