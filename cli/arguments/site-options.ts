import { dataOption, jsonOption } from './common-options.ts';
import type { Command } from './lattice-command.ts';

export function siteOptions(command: Command): Command {
  return command
    .addOption(dataOption())
    .option(
      '--gateway <url...>',
      'gateway URLs (default: from the data folder); logs in with LATTICE_USERNAME and LATTICE_PASSWORD if set',
    )
    .addOption(jsonOption());
}
