import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { InvalidArgumentError, Option } from 'commander';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { DAY_MS } from '../../../core/base/time/units.ts';
import type { Scenario } from '../../../device-sim/index.ts';
import { dataOption, factor, jsonOption, whole } from '../../arguments/common-options.ts';
import { durationOf } from '../../arguments/duration.ts';
import type { Command } from '../../arguments/lattice-command.ts';

const HISTORY_DAYS_MAX = 3_660;
const DEMO_SCENARIO = fileURLToPath(new URL('../../../device-sim/scenarios/demo.yaml', import.meta.url));

export function addSimCommand(program: Command): void {
  const sim = program
    .command('sim')
    .description('run a fleet of simulated or replayed devices')
    .argument('[scenario]', 'device module (.ts or .js), YAML scenario, or CSV file to replay')
    .addOption(dataOption())
    .option('--broker <url...>', 'MQTT URLs of brokers (default: from the data folder)')
    .option('--username <name>', 'one account for all devices (default: an account for each)')
    .option('--password <word>', 'its password (default: none)')
    .option('--tls', 'connect with TLS (default: in a login context, or if the mesh requires it)', false)
    .option('--ca-file <file>', "CA of the brokers' certificates, as PEM; implies --tls (default: the site CA)")
    .option('--cert-file <file>', 'client certificate for all connections, as PEM; implies --tls (default: none)')
    .option('--key-file <file>', 'its private key (default: none)')
    .option('--site <name>', 'site in the topics (default: from the data folder, else of the scenario)')
    .option('--seed <text>', 'random seed (default: from the scenario, else random)')
    .option(
      '--devices <n>',
      'size of the first simulated fleet, 0 omits it (default: from the scenario, else 20, or 1 of a module)',
      whole(0, 100_000),
    )
    .option(
      '--interval-ms <n>',
      'milliseconds between two readings of a simulated device (default: from the scenario or module, else 1000)',
      whole(10, 86_400_000),
    )
    .option(
      '--speed <factor>',
      'speed of replayed data, 0.01 to 500; 1 is as recorded (default: from the scenario, else 1)',
      factor(0.01, 500),
    )
    .option('--duration-s <n>', 'stop after N seconds (default: from the scenario, else never)', whole(1, 31_536_000))
    .option(
      '--readings <n>',
      'stop after N readings of all devices (default: from the scenario, else never)',
      whole(1, Number.MAX_SAFE_INTEGER),
    )
    .addOption(
      new Option('--sites <n>', 'simulate whole sites that send to this hub (default: devices only)')
        .argParser(whole(1, 20_000))
        .conflicts(
          'broker username password site tls caFile certFile keyFile speed readings processes truth metricsPort dryRun hash cleanUp history init'.split(
            ' ',
          ),
        ),
    )
    .option('--processes <n>', 'processes that share the devices, 1 to 64', whole(1, 64), 1)
    .addOption(
      new Option('--history <duration>', 'first fill this much of the past, such as 30d (default: none)')
        .argParser(historyMs)
        .conflicts('processes'),
    )
    .option('--init', 'write an example device module, greenhouse.ts unless a name is given', false)
    .option('--clean-up', "remove this run's devices when it ends", false)
    .option('--no-check', 'skip the subscriber that verifies delivery (default: verify)')
    .option('--truth <file>', 'record injected faults as NDJSON (default: not written)')
    .option(
      '--metrics-port <n>',
      'serve /metrics for Prometheus on this machine (default: not served)',
      whole(0, 65_535),
    )
    .option('--dry-run', 'print the readings in virtual time, without a network', false)
    .option('--hash', 'with --dry-run: print the SHA-256 of the readings instead', false)
    .addOption(new Option('--demo', 'the scenario of `lattice up`').hideHelp().default(false))
    .addOption(jsonOption())
    .details(`
Stops on Ctrl-C or a limit, then reports latency and sent, acknowledged, received, lost, duplicate and reordered readings.
Exit code 1 when readings are lost, none was sent, or a budget of the scenario is exceeded.

Without --clean-up, the devices stay on the site, marked as simulated; \`lattice device remove --simulated\` removes them.
--history is stored as an import is, so it raises no alert and switches nothing. Faults and limits apply to the live part.
With --sites, each site has 25 devices that report once a minute. The sites are revoked at the end; their readings stay.

Annotated scenarios:
  device-sim/scenarios/demo.yaml           rooms, and recorded readings of real sensors
  device-sim/scenarios/thousand.yaml       load, generators and budgets
  device-sim/scenarios/ten-thousand.yaml   10,000 devices
  device-sim/scenarios/faults.yaml         stuck, spike, drift, drop-out, empty battery, duplicates, reordering, wrong clocks
  device-sim/scenarios/radio.yaml          burst loss, shared outages, probes that fail to a number
  device-sim/scenarios/network.yaml        phases: a slow, a stalled and a cut network, and an unreachable broker
  device-sim/scenarios/battery.yaml        devices that sleep between readings
  device-sim/scenarios/updates.yaml        OTA updates, including a faulty release
  device-sim/scenarios/csv.yaml            a CSV file at any speed, sizes of payloads, QoS, commands

Examples:
  $ lattice sim                                       20 devices against the mesh in .lattice
  $ lattice sim --init                                writes greenhouse.ts; see docs/writing-a-device.md
  $ lattice sim greenhouse.ts --devices 100 --history 30d
  $ lattice sim device-sim/scenarios/thousand.yaml
  $ lattice sim --devices 100 --interval-ms 500 --duration-s 60 --json
  $ lattice sim --tls --devices 100 --clean-up
  $ lattice sim log.csv --speed 60
  $ lattice sim --sites 500 --duration-s 300
  $ lattice sim --dry-run --seed 7 --readings 100
  $ lattice sim device-sim/scenarios/faults.yaml --truth truth.ndjson`)
    .run(async (options, scenario) => {
      if (options.init) return (await import('./init.ts')).writeExample(options, scenario);
      const { warnOfUnusedOptions } = await import('./unused-options.ts');
      if (options.sites) {
        warnOfUnusedOptions(options);
        const { withReservations } = await import('./reservations.ts');
        const { simulateSites } = await import('./sites.ts');
        return withReservations(options.data, (reserve) => simulateSites(options, reserve, scenario));
      }
      const { fleetTarget } = await import('./fleet-target.ts');
      const { runSim } = await import('../../../device-sim/index.ts');
      // The demo spawns its simulator before the mesh is ready.
      await (await import('../../../core/base/process/index.ts')).awaitStart();
      const target = options.dryRun ? { isOwnSite: false } : await fleetTarget(options);
      const scenarioFile = options.demo ? DEMO_SCENARIO : scenario && findScenario(scenario);
      // The demo does not verify that messages were delivered (`check`), since it never shows the result.
      const run = {
        ...options,
        ...target,
        scenarioFile,
        historyMs: options.history,
        check: options.check && !options.demo,
      };
      const prepare = async (given: Scenario): Promise<Scenario> => {
        warnOfUnusedOptions(options, given, scenarioFile);
        return given;
      };
      if (target.isOwnSite)
        return (await import('./on-site.ts')).runOnSite(
          { ...options, historyMs: options.history },
          { ...run, prepare },
        );
      if (options.cleanUp && !options.dryRun)
        throw new LatticeError('USAGE', "--clean-up works only on the brokers of the data folder's site.");
      return runSim({ ...run, prepare });
    });

  sim
    .command('score')
    .description('score alerts against injected faults: precision and recall')
    .argument('<truth>', 'file written by `lattice sim --truth`')
    .argument('<alerts>', "output of `lattice sub 'mesh/v1/+/+/alert' --json` or `lattice detect`")
    .option('--tolerance-s <n>', 'seconds after a fault ends in which an alert still counts', whole(0, 86_400), 10)
    .addOption(jsonOption())
    .details('\nExample:\n  $ lattice sim score truth.ndjson alerts.ndjson')
    .run(async (options, truth, alerts) => {
      const { scoreFiles } = await import('../../../device-sim/index.ts');
      // `sim` has --json too, and commander gives a shared option to the parent.
      return scoreFiles(truth, alerts, { ...options, json: sim.getOptionValue('json') });
    });
}

function historyMs(text: string): number {
  const ms = durationOf(text);
  if (ms > 0 && ms <= HISTORY_DAYS_MAX * DAY_MS) return ms;
  throw new InvalidArgumentError(`It must be more than 0, and at most ${HISTORY_DAYS_MAX}d.`);
}

/** `device-sim/scenarios/NAME` means the scenario that ships with Lattice, unless the working directory has such a file. */
function findScenario(path: string): string {
  const name = /^(?:\.\/)?device-sim\/scenarios\/([^/]+)$/.exec(path)?.[1];
  return name === undefined || existsSync(path) ? path : join(dirname(DEMO_SCENARIO), name);
}
