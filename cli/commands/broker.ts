import { configOption } from '../arguments/common-options.ts';
import type { Command } from '../arguments/lattice-command.ts';

export function addBrokerCommand(program: Command): void {
  program
    .command('broker')
    .description('run one broker')
    .addOption(configOption())
    .details('\nExample:\n  $ lattice broker --config .lattice/config/broker-1.yaml')
    .run(async ({ config }) => (await import('../../broker/index.ts')).runBroker(config));
}
