import type { Command } from 'commander';
import type { Entered } from './lock-out.ts';
import { dataOption, jsonOption, run, whole } from './options.ts';

/** The commands that look at a whole mesh, and take a broker out of it. What carries them out is loaded when one is called. */
export function addMeshCommands(program: Command, entered: Entered): void {
  program
    .command('status')
    .description('the state of every part, and the account: sent = stored + buffered + dropped')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nExit code 1 when the account is open.\n\nExamples:\n  $ lattice status\n  $ lattice status --json',
    )
    .action(run(async (options) => (await import('./index.ts')).status(options)));

  program
    .command('doctor')
    .description('send a marked reading over every path and name the hop where it stopped')
    .addOption(dataOption())
    .option('--timeout-s <n>', 'seconds that a reading may take, 1 to 600', whole(1, 600), 10)
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nHops: broker, rights, link, gateway, store, dashboard query.\n\nExamples:\n  $ lattice doctor\n  $ lattice doctor --json --timeout-s 3',
    )
    .action(run(async (options) => (await import('./index.ts')).doctor(options)));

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
        const { drain } = await import('./index.ts');
        const act = { act: options.undo ? 'broker.undrain' : 'broker.drain', details: { broker } };
        return entered(options.data, act, () => drain({ ...options, broker }));
      }),
    );

  program
    .command('top')
    .description('status, again and again')
    .addOption(dataOption())
    .option('--interval-s <n>', 'seconds between two pictures', whole(1, 3600), 2)
    .option('--iterations <n>', 'end after so many pictures (default: never)', whole(1, Number.MAX_SAFE_INTEGER))
    .addOption(jsonOption())
    .addHelpText('after', '\nExamples:\n  $ lattice top\n  $ lattice top --iterations 1 --json')
    .action(run(async (options) => (await import('./index.ts')).top(options)));
}
