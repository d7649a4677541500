import { Option } from 'commander';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const siteOption = (): Option =>
  new Option('--site <name>', 'site; repeatable (default: from the data folder)').argParser(
    (name: string, before: string[] | undefined) => [...(before ?? []), name],
  );

export function addFleetCommands(program: Command): void {
  const fleet = program.command('fleet').description('change device settings atomically across sites');

  meshOptions(fleet.command('set'))
    .description('change desired settings in one transaction')
    .argument('<pairs...>', 'DEVICE/SETTING VALUE pairs; null deletes a setting')
    .addOption(siteOption())
    .details(`
Values are parsed as JSON, falling back to text. If a site times out or a concurrent change conflicts, nothing
changes (TRANSACTION_ABORTED). A warning names each setting that a device refuses, or does not confirm in about 2 s.
Exit code 1 if a device refuses one in that time.

Examples:
  $ lattice fleet set pump/mode eco
  $ lattice fleet set --site north --site south pump/intervalS 30 pump/mode eco
  $ lattice fleet set pump/mode null`)
    .run(async (options, pairs) => (await import('./fleet.ts')).fleetSet(options, pairs));

  meshOptions(fleet.command('get <device>'))
    .description("show a device's desired settings")
    .addOption(siteOption())
    .details('\nExample:\n  $ lattice fleet get pump --site north --site south')
    .run(async (options, device) => (await import('./fleet.ts')).fleetGet(options, device));

  meshOptions(fleet.command('status'))
    .description('show sites and pending or in-doubt transactions')
    .details(
      '\nExit code 1 if a site is unreachable or a transaction is in doubt.\n\nExample:\n  $ lattice fleet status --json',
    )
    .run(async (options) => (await import('./fleet.ts')).fleetStatus(options));
}
