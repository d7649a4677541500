import { configOption } from '../arguments/common-options.ts';
import type { Command } from '../arguments/lattice-command.ts';

export function addConsoleCommand(program: Command): void {
  program
    .command('console')
    .description('run the web console')
    .addOption(configOption())
    .details('\nExample:\n  $ lattice console --config .lattice/config/console.yaml')
    .run(async ({ config }) => (await import('../../dashboards/index.ts')).runConsole(config));
}
