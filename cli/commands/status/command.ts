import type { Command } from 'commander';
import { meshOptions, run } from '../../../core/command/options.ts';

export function addStatusCommand(program: Command): void {
  meshOptions(program.command('status'))
    .description('show component health and delivery accounting')
    .addHelpText(
      'after',
      '\nAccounting balances when sent = stored + buffered + dropped + rejected. Exit code 1 if readings are unaccounted for\nor cannot be checked, 3 if no broker or gateway responds.\n\nExamples:\n  $ lattice status\n  $ lattice status --json',
    )
    .action(run(async (options) => (await import('./status.ts')).status(options)));
}
