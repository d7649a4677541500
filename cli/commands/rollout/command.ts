import { InvalidArgumentError, Option } from 'commander';
import { factor, meshOptions, whole } from '../../arguments/common-options.ts';
import type { Command } from '../../arguments/lattice-command.ts';
import { whereOption } from '../../arguments/where.ts';

const load = () => import('./rollouts.ts');
const gather = (value: string, before: string[] | undefined): string[] => [...(before ?? []), value];

function wavesOf(text: string): { share?: number; count?: number }[] {
  return text.split(',').map((part) => {
    const [, digits = '', percent] = /^(\d+(?:\.\d+)?)(%?)$/.exec(part.trim()) ?? [];
    const value = Number(digits);
    if (percent === '%' && value > 0 && value <= 100) return { share: value / 100 };
    if (percent === '' && Number.isInteger(value) && value > 0) return { count: value };
    throw new InvalidArgumentError('Expected device counts or percentages, such as 1,10%,50%.');
  });
}

function waveOptions(command: Command): Command {
  return command
    .addOption(whereOption())
    .option('--site <name>', 'site; repeatable (default: from the data folder)', gather)
    .option('--first <device>', 'canary device to update first; repeatable', gather)
    .addOption(
      new Option('--waves <list>', 'cumulative device counts or percentages; a final wave covers the rest')
        .argParser(wavesOf)
        .default([{ count: 1 }, { share: 0.1 }, { share: 0.5 }], '1,10%,50%'),
    )
    .option('--failing-max <percent>', 'halt if more than this percentage of targeted devices fail', factor(0, 100), 5)
    .option('--patience-s <n>', 'update timeout per device, in seconds', whole(1, 604_800), 900);
}

function addDeployCommand(program: Command): void {
  const deploy = meshOptions(program.command('deploy'))
    .description('send a device program to Pis in a rollout')
    .argument('[file]', 'module with `export default defineDevice({ … })`')
    .option('--device <pattern>', 'device name or * pattern; repeatable', gather)
    .option('--include <path>', 'also send this file or folder; repeatable', gather)
    .option('--name <name>', 'name of the program (default: from the file)')
    .option('--remove', 'stop the program on the devices, instead of sending one')
    .option('--no-wait', 'exit once the rollout has started')
    .option('--key <file>', 'private signing key (default: derived from the site key)');
  waveOptions(deploy)
    .details(`
Sends the file, its local imports and the npm packages that it imports, as they are installed here. A Pi runs one
program, and rolls back one that is unhealthy. The deployment stands: a Pi that matches later gets the program too.
Ctrl-C leaves the rollout running. Recorded in the audit log.

Exit code 1 if the rollout halted, a device failed, or no Pi was online to try the program (unless --no-wait).

Examples:
  $ lattice deploy greenhouse.ts --device 'gh-*'
  $ lattice deploy greenhouse.ts --device gh-1 --include tables --no-wait
  $ lattice deploy greenhouse.ts --where location=Nursery
  $ lattice deploy --remove --device gh-1`)
    .run(async (options, file) => (await import('./deploy.ts')).deploy({ ...options, file }));
}

function addDeploymentCommands(program: Command): void {
  const examples = '\nExamples:\n  $ lattice deployment list\n  $ lattice deployment remove greenhouse-4';
  const group = program.command('deployment').description('manage standing deployments').details(examples);
  meshOptions(group.command('list'))
    .description('list the programs that matching Pis get')
    .details(examples)
    .run(async (options) => (await load()).listDeployments(options));
  meshOptions(group.command('remove'))
    .description('stop sending a program to Pis that match later')
    .argument('<id>', 'from `lattice deployment list`')
    .details(`\nTo stop the program itself, use \`lattice deploy --remove\`. Recorded in the audit log.\n${examples}`)
    .run(async (options, id) => (await load()).removeDeployment(options, id));
}

export function addRolloutCommands(program: Command): void {
  addDeployCommand(program);
  addDeploymentCommands(program);
  const rollout = program
    .command('rollout')
    .description('manage staged OTA rollouts')
    .details(`
Examples:
  $ lattice rollout start shim --device 'pump-*'
  $ lattice rollout status
  $ lattice rollout halt shim-7`);
  const start = meshOptions(rollout.command('start'))
    .description('start a rollout that halts if too many devices fail')
    .argument('<artifact>', 'NAME for the latest version, or NAME@VERSION')
    .option('--device <pattern>', 'device name or * pattern; repeatable (default: all that can update)', gather);
  waveOptions(start)
    .details(`
Each device downloads and starts the release, and rolls back if it is unhealthy. The next wave starts when every
online device so far has failed, or still reports on the release after a restart; offline devices update when they
reconnect. A rollout survives leader failover. Recorded in the audit log.

Examples:
  $ lattice rollout start shim@7 --device 'pump-*' --waves 2,25%
  $ lattice rollout start shim --where 'location=Store 01' --where 'firmware!=0.7.*'
  $ lattice rollout start shim --first kitchen --failing-max 0
  $ lattice rollout start shim --site north --site south`)
    .run(async (options, artifact) => (await load()).startRollout({ ...options, artifact }));
  meshOptions(rollout.command('status'))
    .description('show rollout progress by wave')
    .argument('[id]', 'rollout id (default: active rollouts and the latest)')
    .details(
      '\nExit code 1 if a listed rollout is halted.\n\nExamples:\n  $ lattice rollout status\n  $ lattice rollout status shim-7 --json',
    )
    .run(async (options, id) => (await load()).showRollouts({ ...options, id }));
  for (const [command, description, help] of [
    ['halt', 'halt a rollout', 'Updates in progress finish; no new ones start.'],
    ['resume', 'resume a halted rollout', 'Failed devices retry the update.'],
  ] as const) {
    meshOptions(rollout.command(command))
      .description(description)
      .argument('<id>', 'rollout id from `lattice rollout status`')
      .details(`\n${help}\n\nExample:\n  $ lattice rollout ${command} shim-7`)
      .run(async (options, id) => (await load()).changeRollout({ ...options, id, change: command }));
  }
}
