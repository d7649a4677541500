import { type Command, Option } from 'commander';
import { jsonOption, run, whole } from '../../arguments/common-options.ts';
import { positiveDurationOf } from '../../arguments/duration.ts';
import { MODEL_FAULTS } from './model/fault-kinds.ts';
import { SHOW_NAMES } from './show/names.ts';

const FAULT_RATES = ['freezeEvery', 'wipeEvery', 'damageEvery', 'clockEvery'];

const modelOption = (flags: string, description: string): Option =>
  new Option(flags, description).implies({ model: true }).conflicts([...FAULT_RATES, 'show']);

/** `entry` is the script that the mesh's processes run. */
export function addChaosCommand(program: Command, entry: string): void {
  program
    .command('chaos')
    .description('run a failure drill on a throwaway mesh')
    .addOption(
      new Option('--show <name>', 'cause one fault, and print a timeline of what the nodes did')
        .choices(SHOW_NAMES)
        .conflicts([...FAULT_RATES, 'faults', 'ack', 'seed']),
    )
    .option('--faults <n>', 'number of faults, 1 to 200', whole(1, 200), 10)
    .addOption(
      new Option('--ack <mode>', 'replicated: three brokers, and a wiped one must lose nothing')
        .choices(['local', 'replicated'])
        .default('local'),
    )
    .option('--seed <text>', 'selects the targets and pauses (default: the time)')
    .option('--freeze-every <n>', 'every Nth fault suspends a process for 1 to 8 s; 0 for none', whole(0, 200), 3)
    .option('--wipe-every <n>', "every Nth fault deletes a broker's or gateway's data; 0 for none", whole(0, 200), 5)
    .option('--damage-every <n>', 'every Nth fault flips a bit in a data file; 0 for none', whole(0, 200), 7)
    .option('--clock-every <n>', "every Nth fault steps a process's system clock for 8 s; 0 for none", whole(0, 200), 4)
    .addOption(modelOption('--model', 'test a site of `serve` nodes against a model, while a seeded user changes it'))
    .addOption(modelOption('--nodes <n>', 'model: the most nodes, 1 to 3 (default: 3)').argParser(whole(1, 3)))
    .addOption(
      modelOption('--duration <time>', 'model: run this long, instead of --faults').argParser(positiveDurationOf),
    )
    .addOption(modelOption('--only <faults...>', 'model: the kinds of fault to inject').choices(MODEL_FAULTS))
    .addOption(modelOption('--etcd <urls>', 'model: coordinate through this etcd, under a new prefix'))
    .addOption(modelOption('--zookeeper <hosts>', 'model: coordinate through this ZooKeeper, under a new path'))
    .option('--temp-dir <dir>', "where to create the mesh's folder (default: the system's temporary folder)")
    .option('--port-base <n>', 'first port to allocate (default: a free range)', whole(1, 65_000))
    .option('--logs <dir>', "copy the mesh's logs to this folder")
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Starts two brokers, three gateways and a store on loopback, and kills, freezes and wipes them, damages their files and
steps their clocks while 60 devices publish. It shows failovers as they happen, looks up every reading in the store, and
deletes the mesh. No other mesh is touched, nor this machine's clock. If two kinds of fault are due, the order is: wipe,
freeze, damage, clock. The other faults are kills.

Exit code 1 if an acknowledged reading is missing, duplicated or mistimed, or if \`lattice status\` disagrees with the
store. Readings that only a wiped broker or a damaged journal record held are counted separately; with --ack replicated,
a wipe excuses nothing. With --json, progress goes to standard error.

With --model, exit code 1 if a stored value, login, alert or switch differs from the model.

--show takes under a minute. Lines marked >>> are the drill's actions; the others come from the nodes' logs and APIs.
Exit code 1 if the nodes do not recover. docs/drills.md explains each timeline.

Examples:
  $ lattice chaos
  $ lattice chaos --show election
  $ lattice chaos --faults 30 --seed 7 --logs chaos-logs
  $ lattice chaos --ack replicated --wipe-every 3
  $ lattice chaos --wipe-every 0 --damage-every 1 --json
  $ lattice chaos --model --duration 20m --seed 7`,
    )
    .action(run(async (options) => (await import('./chaos.ts')).chaos({ ...options, entry })));
}
