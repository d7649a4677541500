import { Option } from 'commander';
import { withPreview } from '../../arguments/account-options.ts';
import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { addDeviceApproveCommands } from './approve-commands.ts';

export function addDeviceMoveCommands(device: Command): void {
  addDeviceApproveCommands(device);
  const rename = `Its history, label, location, metric settings, alert rules and automations follow. The device itself needs
no change: it keeps its login and topics, and its readings are stored under the new name.

Example:
  $ lattice device rename tasmota_A1B2C3 freezer`;
  meshOptions(device.command('rename <old> <new>'))
    .description('rename a device and keep its history')
    .details(`\n${rename}`)
    .option('--dry-run', 'only show what would change', false)
    .addOption(new Option('--yes', 'accepted for symmetry with merge').hideHelp())
    .run(async (options, old, name) => (await import('./move.ts')).deviceRename(old, name, options));
  const merge = `Use it when <new> has replaced <old>. Both histories continue under one name, with the label, location, metric
settings and rules of both, except the offset and scale of <old>.

Examples:
  $ lattice device merge freezer freezer-2
  $ lattice device merge freezer tasmota_D4E5F6 --keep old --yes`;
  withPreview(meshOptions(device.command('merge <old> <new>')))
    .description("join a replaced device's history with its successor's")
    .details(`\n${merge}`)
    .addOption(new Option('--keep <name>', 'the name to keep (default: new)').choices(['new', 'old']))
    .option('--interleave', 'merge even where both have readings, and keep them all', false)
    .run(async (options, old, name) => (await import('./move.ts')).deviceMerge(old, name, options));
}
