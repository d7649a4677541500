import type { Command } from 'commander';
import { configOption, run } from '../../core/command/options.ts';

export function addConsoleCommand(program: Command): void {
  program
    .command('console')
    .description('run the web console')
    .addOption(configOption())
    .addHelpText('after', '\nExample:\n  $ lattice console --config .lattice/config/console.yaml')
    .action(run(async ({ config }) => (await import('../../dashboards/index.ts')).runConsole(config)));
}
