import type { Command } from '../../arguments/lattice-command.ts';
import { addLinkCommands } from './link-commands.ts';

export function addHubCommands(program: Command): void {
  const hub = program
    .command('hub')
    .description('see many sites in one place')
    .details('\nExamples:\n  $ lattice hub invite shop\n  $ lattice hub connect TOKEN');
  addLinkCommands(hub);
}
