import type { Command } from 'commander';
import { connectionOptions, qosOption, run } from '../../../core/command/options.ts';

export function addPubCommand(program: Command): void {
  connectionOptions(program.command('pub <topic> <message>'))
    .description('publish one MQTT message')
    .addOption(qosOption())
    .option('--retain', 'set the retain flag', false)
    .addHelpText('after', `\nExample:\n  $ lattice pub mesh/v1/home/kitchen/state '{"temperature":21.5}'`)
    .action(run(async (options, topic, message) => (await import('./pub.ts')).pub({ ...options, topic, message })));
}
