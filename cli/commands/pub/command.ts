import type { Command } from 'commander';
import { connectionOptions, qosOption, run } from '../../../core/command/options.ts';

export function addPubCommand(program: Command): void {
  connectionOptions(program.command('pub <topic> <message>'))
    .description('publish one message and wait for its acknowledgement')
    .addOption(qosOption())
    .option('--retain', 'keep it for later subscribers', false)
    .addHelpText('after', `\nExample:\n  $ lattice pub mesh/v1/home/kitchen/state '{"temperature":21.5}'`)
    .action(run(async (options, topic, message) => (await import('./pub.ts')).pub({ ...options, topic, message })));
}
