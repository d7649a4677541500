import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addStatusCommand(program: Command): void {
  meshOptions(program.command('status'))
    .description('show component health and delivery accounting')
    .details(
      '\nReadings are counted from the broker on: received = stored + queued + duplicates + rejected + dropped.\nExit code 1 for an unacknowledged loss (`lattice gap`), rejected readings (`lattice dead-letter`), an unhealthy\ncomponent, or counts that cannot be checked; 3 if no broker or gateway responds.\n\nExamples:\n  $ lattice status\n  $ lattice status --json',
    )
    .run(async (options) => (await import('../../offline/status/status.ts')).status(options));
}
