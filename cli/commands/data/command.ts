import type { Command } from 'commander';

export function addDataCommands(program: Command): void {
  program
    .command('data')
    .description('export or delete stored readings')
    .addHelpText('after', '\nExample:\n  $ lattice data --help');
}
