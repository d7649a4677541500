import { type Command, Option } from 'commander';
import { connectionOptions, jsonOption, run, whole } from './options.ts';

const qosOption = (): Option => new Option('--qos <n>', 'quality of service, 0 to 2').default(1).argParser(whole(0, 2));

/** The commands that publish and subscribe. What carries them out is loaded when one is called. */
export function addMessageCommands(program: Command): void {
  connectionOptions(program.command('pub <topic> <message>'))
    .description('publish one message and wait for its acknowledgement')
    .addOption(qosOption())
    .option('--retain', 'keep it for later subscribers', false)
    .addHelpText('after', `\nExample:\n  $ lattice pub mesh/v1/home/kitchen/state '{"temperature":21.5}'`)
    .action(run(async (options, topic, message) => (await import('./index.ts')).pub({ ...options, topic, message })));

  connectionOptions(program.command('sub [filters...]'))
    .description('print messages as they come (default: every reading)')
    .addOption(qosOption())
    .option('--count <n>', 'end after so many messages (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Examples:
  $ lattice sub
  $ lattice sub 'mesh/v1/+/+/deadletter'              what was refused, and why
  $ lattice sub 'mesh/v1/home/mote-1/#' --count 5 --json`,
    )
    .action(
      run(async (options, filters) => {
        const { sub } = await import('./index.ts');
        return sub({ ...options, filters: filters.length > 0 ? filters : ['mesh/v1/+/+/state'] });
      }),
    );
}
