import { meshOptions } from '../../../core/command/options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { addLinkCommands } from './link-commands.ts';

export function addHubCommands(program: Command): void {
  const hub = program
    .command('hub')
    .description('see many sites in one place')
    .details('\nExamples:\n  $ lattice hub invite shop\n  $ lattice hub connect TOKEN');
  addLinkCommands(hub);
  meshOptions(hub.command('sites'))
    .description("list the hub's sites, worst first; on a site, show its own connection")
    .argument('[name]', "show this site's problems, alerts and devices")
    .details('\nExamples:\n  $ lattice hub sites\n  $ lattice hub sites shop')
    .run(async (options, name) => (await import('./sites.ts')).showSites(options, name));
}
