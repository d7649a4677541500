#!/usr/bin/env node
import { Command, CommanderError } from 'commander';
import { addUserCommands } from './core/cli/accounts/commands.ts';
import { addDeviceCommands } from './core/cli/device-commands.ts';
import { addDoctorCommand } from './core/cli/doctor-commands.ts';
import { addDrainCommand } from './core/cli/drain-command.ts';
import type { Entered } from './core/cli/lock-out.ts';
import { configOption, overrideExits, run } from './core/cli/options.ts';
import { addPubCommand } from './core/cli/pub-command.ts';
import { addStatusCommand } from './core/cli/status-command.ts';
import { addSubCommand } from './core/cli/sub-command.ts';
import { addTopCommand } from './core/cli/top-command.ts';
import { addUpCommand } from './core/cli/up-command.ts';
import { EXIT, errorLine, exitCodeOf } from './core/errors/index.ts';
import { VERSION } from './core/version.ts';
import { addSimCommand } from './device-sim/command.ts';
import { addShimCommand } from './firmware-shim/command.ts';
import { addFlashCommand } from './firmware-shim/flash/command.ts';
import { addArtifactCommands } from './gateway/cli/artifact-commands.ts';
import { addAuditCommands } from './gateway/cli/audit-commands.ts';
import { addDeadLetterCommands } from './gateway/cli/dead-letter-commands.ts';
import { addDetectCommand } from './gateway/cli/detect-command.ts';
import { addFleetCommands } from './gateway/cli/fleet-commands.ts';
import { addGatewayCommands } from './gateway/cli/gateway-commands.ts';
import { addJobsCommands } from './gateway/cli/jobs-commands.ts';
import { addKvCommands } from './gateway/cli/kv-commands.ts';
import { addLockCommand } from './gateway/cli/lock-command.ts';
import { addQueryCommand } from './gateway/cli/query-command.ts';
import { addRolloutCommands } from './gateway/cli/rollout-commands.ts';
import { addShadowCommands } from './gateway/cli/shadow-commands.ts';
import { addShardsCommands } from './gateway/cli/shards-commands.ts';
import { addStoreCommands } from './gateway/cli/store-commands.ts';
import { addTimeCommands } from './gateway/cli/time-commands.ts';

/*
 * The command line. Each command is loaded when it is called, so that `lattice pub` does not pay for the broker.
 */
const program = new Command('lattice')
  .description(
    'An IoT sensor mesh: federated MQTT brokers, edge gateways that lose nothing, a store that Grafana reads.',
  )
  .version(VERSION)
  .showHelpAfterError('See --help.')
  .configureHelp({ sortSubcommands: false })
  .addHelpText(
    'after',
    `
Examples:
  $ lattice up                      a whole mesh on this machine
  $ lattice sub                     its readings, as they come
  $ lattice status                  every part, and the account of readings
  $ lattice doctor                  where a reading gets stuck, if it does

Exit codes: 0 well, 1 a check failed, 2 usage, 3 no answer, or a wrong password, 4 refused for safety, or
another holds the lock, 5 a lock was lost, or a card is half written.`,
  );

/** What parts that know no gateways do for the operator stands in the ledger as well. */
const entered: Entered = async (data, act, deed) =>
  (await import('./gateway/cli/operator-ledger.ts')).enteredIfHeard(data, act, deed);

addUpCommand(program, import.meta.filename);

program
  .command('broker')
  .description('run one broker')
  .addOption(configOption())
  .addHelpText('after', '\nExample:\n  $ lattice broker --config .lattice/config/broker-1.yaml')
  .action(run(async ({ config }) => (await import('./broker/index.ts')).runBroker(config)));

addStoreCommands(program);

program
  .command('console')
  .description('run the web console')
  .addOption(configOption())
  .addHelpText('after', '\nExample:\n  $ lattice console --config .lattice/config/console.yaml')
  .action(run(async ({ config }) => (await import('./dashboards/index.ts')).runConsole(config)));

addSimCommand(program);
addShimCommand(program);
addPubCommand(program);
addSubCommand(program);
addStatusCommand(program);
addDoctorCommand(program);
addDrainCommand(program, entered);
addTopCommand(program);
addDeviceCommands(program, entered);
addUserCommands(program, entered);
addFlashCommand(program, entered);
addKvCommands(program);
addLockCommand(program);
addGatewayCommands(program);
addAuditCommands(program);
addFleetCommands(program);
addShadowCommands(program);
addShardsCommands(program);
addArtifactCommands(program);
addRolloutCommands(program);
addDeadLetterCommands(program);
addJobsCommands(program);
addQueryCommand(program);
addDetectCommand(program);
addTimeCommands(program);

// Whoever reads has enough, as in `lattice --help | head`. A command that has something to finish listens too.
process.stdout.on('error', () => {
  if (process.stdout.listenerCount('error') === 1) process.exit();
});
overrideExits(program);
try {
  await program.parseAsync();
} catch (error) {
  if (error instanceof CommanderError) {
    process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.usage;
  } else {
    process.stderr.write(`${errorLine(error)}\n`);
    process.exitCode = exitCodeOf(error);
  }
}
// What was printed has to get through a pipe; but a socket that is still closing must not keep a command that has ended.
await Promise.all(
  [process.stdout, process.stderr].map((stream) => new Promise((resolve) => stream.write('', resolve))),
);
process.exit();
