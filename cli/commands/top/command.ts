import { meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addTopCommand(program: Command): void {
  meshOptions(program.command('top'))
    .description('show status continuously')
    .option('--interval-s <n>', 'refresh interval in seconds', whole(1, 3600), 2)
    .option('--iterations <n>', 'exit after N refreshes (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .details('\nExamples:\n  $ lattice top\n  $ lattice top --iterations 1 --json')
    .run(async (options) => (await import('./top.ts')).top(options));
}
