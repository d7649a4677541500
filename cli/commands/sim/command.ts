import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Command, Option } from 'commander';
import { dataOption, factor, jsonOption, run, whole } from '../../../core/command/options.ts';

const DEMO_SCENARIO = fileURLToPath(new URL('../../../device-sim/scenarios/demo.yaml', import.meta.url));

/** `lattice sim`. What carries it out is loaded when it is called. */
export function addSimCommand(program: Command): void {
  const sim = program
    .command('sim')
    .description('run a fleet of simulated or replayed devices')
    .argument('[scenario]', 'YAML scenario (see device-sim/scenarios)')
    .addOption(dataOption())
    .option('--broker <url...>', 'MQTT URLs of brokers (default: those of the data folder)')
    .option('--username <name>', 'one account for all devices (default: an account for each)')
    .option('--password <word>', 'its password (default: none)')
    .option('--site <name>', 'site in the topics (default: that of the data folder, else of the scenario)')
    .option('--seed <text>', 'the same seed gives the same values (default: of the scenario, else at random)')
    .option(
      '--devices <n>',
      'devices of the first simulated fleet, 0 leaves it out (default: of the scenario, else 20)',
      whole(0, 100_000),
    )
    .option(
      '--interval-ms <n>',
      'milliseconds between two readings of a simulated device (default: of the scenario, else 1000)',
      whole(10, 86_400_000),
    )
    .option(
      '--speed <factor>',
      'speed of replayed data, 0.01 to 500; 1 is as recorded (default: of the scenario, else 1)',
      factor(0.01, 500),
    )
    .option(
      '--duration-s <n>',
      'stop after so many seconds (default: of the scenario, else never)',
      whole(1, 31_536_000),
    )
    .option(
      '--readings <n>',
      'stop after so many readings of all devices (default: of the scenario, else never)',
      whole(1, Number.MAX_SAFE_INTEGER),
    )
    .option('--processes <n>', 'processes that share the devices, 1 to 64', whole(1, 64), 1)
    .option('--no-check', 'without the subscriber that compares what is received with what was sent (default: with it)')
    .option('--truth <file>', 'write down what went wrong on purpose, as NDJSON (default: not written)')
    .option(
      '--metrics-port <n>',
      'serve /metrics for Prometheus on this machine (default: not served)',
      whole(0, 65_535),
    )
    .option('--dry-run', 'print the readings in virtual time, without a network', false)
    .option('--hash', 'with --dry-run: print the SHA-256 of the readings instead', false)
    .addOption(new Option('--demo', 'the scenario of `lattice up`').hideHelp().default(false))
    .addOption(jsonOption())
    .addHelpText(
      'after',
      `
Stops on Ctrl-C too, and ends with what was sent, acknowledged, received, lost, duplicated and reordered, and how long it took.
Exit code 1 when readings are lost, or a budget of the scenario is exceeded.

A scenario says all that can be simulated; each of these shows a part, with comments:
  device-sim/scenarios/demo.yaml           rooms, and recorded readings of real sensors
  device-sim/scenarios/thousand.yaml       load, generators and budgets
  device-sim/scenarios/ten-thousand.yaml   as many devices as one process bears
  device-sim/scenarios/faults.yaml         stuck, spike, drift, drop-out, empty battery, duplicates, reordering, wrong clocks
  device-sim/scenarios/network.yaml        phases: a slow, a stalled and a cut network, and a broker out of reach
  device-sim/scenarios/updates.yaml        devices that take signed releases, and one that does them no good
  device-sim/scenarios/csv.yaml            a CSV file at any speed, sizes of payloads, QoS, commands

Examples:
  $ lattice sim                                       20 devices against the mesh in .lattice
  $ lattice sim device-sim/scenarios/thousand.yaml
  $ lattice sim --devices 100 --interval-ms 500 --duration-s 60 --json
  $ lattice sim --dry-run --seed 7 --readings 100
  $ lattice sim device-sim/scenarios/faults.yaml --truth truth.ndjson`,
    )
    .action(
      run(async (options, scenario) => {
        const { fleetTarget } = await import('./fleet-target.ts');
        const { runSim } = await import('../../../device-sim/index.ts');
        const target = options.dryRun ? {} : fleetTarget(options);
        const scenarioFile = options.demo ? DEMO_SCENARIO : scenario && findScenario(scenario);
        // Nobody reads the summary of the demo.
        return runSim({ ...options, ...target, scenarioFile, check: options.check && !options.demo });
      }),
    );

  sim
    .command('score')
    .description('compare alerts with the truth of a run: precision and recall')
    .argument('<truth>', 'what `lattice sim --truth` wrote')
    .argument('<alerts>', "what `lattice sub 'mesh/v1/+/+/alert' --json` or `lattice detect` printed")
    .option('--tolerance-s <n>', 'seconds after its end in which a fault may still be found', whole(0, 86_400), 10)
    .addOption(jsonOption())
    .addHelpText('after', '\nExample:\n  $ lattice sim score truth.ndjson alerts.ndjson')
    .action(
      run(async (options, truth, alerts) => {
        const { scoreFiles } = await import('../../../device-sim/index.ts');
        return scoreFiles(truth, alerts, options);
      }),
    );
}

/** `device-sim/scenarios/NAME` means the scenario that ships with Lattice, unless the working directory has such a file. */
function findScenario(path: string): string {
  const name = /^(?:\.\/)?device-sim\/scenarios\/([^/]+)$/.exec(path)?.[1];
  return name === undefined || existsSync(path) ? path : join(dirname(DEMO_SCENARIO), name);
}
