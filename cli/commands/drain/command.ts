import type { Command } from 'commander';
import { dataOption, jsonOption, run } from '../../../core/command/options.ts';
import type { Entered } from '../device/lock-out.ts';

export function addDrainCommand(program: Command, entered: Entered): void {
  program
    .command('drain <broker>')
    .description('send the clients of a broker to the others, so that it can be stopped without anybody noticing')
    .addOption(dataOption())
    .option('--undo', 'let it take clients again', false)
    .option('--wait', 'stay until it has no client left', false)
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
The broker takes no more clients and says so in the list that it serves. Devices and gateways of ours finish what is under
way and go; after 5 s the connections of the others are closed, a few at a time. Links stay up, and operators and consoles
stay connected. It lasts until --undo or a restart of the broker.

Examples:
  $ lattice drain broker-1 --wait
  $ lattice drain broker-1 --undo`,
    )
    .action(
      run(async (options, broker) => {
        const { drain } = await import('./drain.ts');
        const act = { act: options.undo ? 'broker.undrain' : 'broker.drain', details: { broker } };
        return entered(options.data, act, () => drain({ ...options, broker }));
      }),
    );
}
