import type { Command } from 'commander';
import { dataOption, jsonOption } from '../../core/command/options.ts';

export function siteOptions(command: Command): Command {
  return command
    .addOption(dataOption())
    .option(
      '--gateway <url...>',
      'HTTP addresses of gateways (default: those of the data folder); the account may stand in LATTICE_USERNAME and LATTICE_PASSWORD',
    )
    .addOption(jsonOption());
}
