import type { Command } from 'commander';
import { configOption, run } from '../../core/command/options.ts';

export function addBrokerCommand(program: Command): void {
  program
    .command('broker')
    .description('run one broker')
    .addOption(configOption())
    .addHelpText('after', '\nExample:\n  $ lattice broker --config .lattice/config/broker-1.yaml')
    .action(run(async ({ config }) => (await import('../../broker/index.ts')).runBroker(config)));
}
