import type { Command } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';

export function addStatusCommand(program: Command): void {
  program
    .command('status')
    .description('the state of every part, and the account: sent = stored + buffered + dropped')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nExit code 1 when the account is open.\n\nExamples:\n  $ lattice status\n  $ lattice status --json',
    )
    .action(run(async (options) => (await import('./status.ts')).status(options)));
}
