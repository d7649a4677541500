import { connectionOptions, qosOption } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addPubCommand(program: Command): void {
  connectionOptions(program.command('pub <topic> <message>'))
    .description('publish one MQTT message')
    .addOption(qosOption())
    .option('--retain', 'set the retain flag', false)
    .details(`\nExample:\n  $ lattice pub mesh/v1/home/kitchen/state '{"temperature":21.5}'`)
    .run(async (options, topic, message) => (await import('./pub.ts')).pub({ ...options, topic, message }));
}
