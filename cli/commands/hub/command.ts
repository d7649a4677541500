import { meshOptions } from '../../arguments/common-options.ts';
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
  meshOptions(hub.command('deletions'))
    .description('on the hub: list what sites have deleted, moved or replaced in the last 30 days')
    .argument('[site]', "only this site's")
    .option('--since <time>', 'a date, or an age such as 2d')
    .details('\nExamples:\n  $ lattice hub deletions\n  $ lattice hub deletions shop --since 2d')
    .run(async (options, site) => (await import('./deletions.ts')).listDeletions(options, site));
  meshOptions(hub.command('undo'))
    .description("on the hub: restore the hub's copy of what a site deleted")
    .argument('[id]', 'from `lattice hub deletions`')
    .option('--site <name>', "with --since: undo all of this site's deletions")
    .option('--since <time>', 'a date, or an age such as 2d')
    .details('\nExamples:\n  $ lattice hub undo 3f9c2a7be0415d68\n  $ lattice hub undo --site shop --since 2d')
    .run(async (options, id) => (await import('./deletions.ts')).undo(options, id));
}
