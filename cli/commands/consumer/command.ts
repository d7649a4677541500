import { meshOptions } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';

export function addConsumerCommands(program: Command): void {
  const examples = '\nExamples:\n  $ lattice consumer list\n  $ lattice consumer remove warehouse';
  const consumer = program
    .command('consumer')
    .description('manage the programs that get every reading')
    .details(`\nA program creates its consumer with site.consume(NAME).\n${examples}`);
  meshOptions(consumer.command('list'))
    .description('list the consumers and their lag')
    .details(examples)
    .run(async (options) => (await import('./consumer.ts')).listConsumers(options));
  meshOptions(consumer.command('remove'))
    .description('remove a consumer and its position, so that it starts over')
    .argument('<name>', 'name of the consumer')
    .details(examples)
    .run(async (options, name) => (await import('./consumer.ts')).removeConsumer(name, options));
}
