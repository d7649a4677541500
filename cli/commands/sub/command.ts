import type { Command } from 'commander';
import { connectionOptions, jsonOption, qosOption, run, whole } from '../../../core/command/options.ts';

export function addSubCommand(program: Command): void {
  connectionOptions(program.command('sub [filters...]'))
    .description('print MQTT messages (default: all readings)')
    .addOption(qosOption())
    .option('--count <n>', 'exit after N messages (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Examples:
  $ lattice sub
  $ lattice sub 'mesh/v1/+/+/deadletter'              rejected messages
  $ lattice sub 'mesh/v1/home/mote-1/#' --count 5 --json`,
    )
    .action(
      run(async (options, filters) => {
        const { sub } = await import('./sub.ts');
        return sub({ ...options, filters: filters.length > 0 ? filters : ['mesh/v1/+/+/state'] });
      }),
    );
}
