import type { Command } from 'commander';
import { dataOption, jsonOption, run, whole } from '../../../core/command/options.ts';

export function addTopCommand(program: Command): void {
  program
    .command('top')
    .description('status, again and again')
    .addOption(dataOption())
    .option('--interval-s <n>', 'seconds between two pictures', whole(1, 3600), 2)
    .option('--iterations <n>', 'end after so many pictures (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .addOption(jsonOption())
    .addHelpText('after', '\nExamples:\n  $ lattice top\n  $ lattice top --iterations 1 --json')
    .action(run(async (options) => (await import('./top.ts')).top(options)));
}
