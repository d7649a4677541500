import { type Command, InvalidArgumentError, Option } from 'commander';
import { dataOption, factor, jsonOption, run, whole } from '../../../core/command/options.ts';

/* The commands about roll-outs. What carries them out is loaded when one is called. */

const load = () => import('./rollouts.ts');
const gather = (value: string, before: string[] | undefined): string[] => [...(before ?? []), value];

function wavesOf(text: string): { share?: number; count?: number }[] {
  return text.split(',').map((part) => {
    const [, digits = '', percent] = /^(\d+(?:\.\d+)?)(%?)$/.exec(part.trim()) ?? [];
    const value = Number(digits);
    if (percent === '%' && value > 0 && value <= 100) return { share: value / 100 };
    if (percent === '' && Number.isInteger(value) && value > 0) return { count: value };
    throw new InvalidArgumentError('It must be like 1,10%,50%: numbers and percents of all devices.');
  });
}

export function addRolloutCommands(program: Command): void {
  const rollout = program
    .command('rollout')
    .description('bring a release to devices, wave by wave, and halt when it does not do them good')
    .addHelpText(
      'after',
      `
Examples:
  $ lattice rollout start shim --device 'pump-*'
  $ lattice rollout status
  $ lattice rollout halt shim-7`,
    );
  rollout
    .command('start')
    .description('begin with the first wave')
    .argument('<artifact>', 'NAME for the newest, or NAME@VERSION')
    .addOption(
      new Option('--device <pattern>', 'a device, or several by *; as often as needed (default: all)').argParser(
        gather,
      ),
    )
    .addOption(
      new Option('--site <name>', 'a site, as often as needed (default: that of the data folder)').argParser(gather),
    )
    .addOption(new Option('--first <device>', 'gets it before all others; as often as needed').argParser(gather))
    .addOption(
      new Option('--waves <list>', 'how many have it after each wave, as numbers or percents; all at last')
        .argParser(wavesOf)
        .default([{ count: 1 }, { share: 0.1 }, { share: 0.5 }], '1,10%,50%'),
    )
    .option('--failing-max <percent>', 'halt when more of those that were told fail', factor(0, 100), 5)
    .option('--patience-s <n>', 'seconds that a device may take until it counts as failing', whole(1, 604_800), 900)
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
A device fetches the release, starts it, and returns to the one before when it is not well. The next wave begins when every
device of this one is updated or has failed. Devices that are offline get it when they are back; nobody waits for them.
The leader of the site sees to it, and the next one goes on when it dies. It is entered in the ledger.

Examples:
  $ lattice rollout start shim@7 --device 'pump-*' --waves 2,25%
  $ lattice rollout start shim --first kitchen --failing-max 0
  $ lattice rollout start shim --site north --site south`,
    )
    .action(run(async (options, artifact) => (await load()).startRollout({ ...options, artifact })));
  rollout
    .command('status')
    .description('how far roll-outs are, wave by wave')
    .argument('[id]', 'only this one (default: those under way, and the last)')
    .addOption(dataOption())
    .addOption(jsonOption())
    .addHelpText(
      'after',
      '\nExit code 1 when one that is shown was halted.\n\nExamples:\n  $ lattice rollout status\n  $ lattice rollout status shim-7 --json',
    )
    .action(run(async (options, id) => (await load()).showRollouts({ ...options, id })));
  for (const [command, description, help] of [
    ['halt', 'tell no more devices', 'Those that have not begun keep what they run; the others finish.'],
    ['resume', 'go on with one that was halted', 'Devices on which it failed try it again.'],
  ] as const) {
    rollout
      .command(command)
      .description(description)
      .argument('<id>', 'as `lattice rollout status` names it')
      .addOption(dataOption())
      .addOption(jsonOption())
      .addHelpText('after', `\n${help}\n\nExample:\n  $ lattice rollout ${command} shim-7`)
      .action(run(async (options, id) => (await load()).changeRollout({ ...options, id, change: command })));
  }
}
