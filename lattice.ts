#!/usr/bin/env node
import { Command, CommanderError } from 'commander';
import { addArtifactCommands } from './cli/commands/artifact/command.ts';
import { addAuditCommands } from './cli/commands/audit/command.ts';
import { addBrokerCommand } from './cli/commands/broker.ts';
import { addConsoleCommand } from './cli/commands/console.ts';
import { addDeadLetterCommands } from './cli/commands/dead-letter/command.ts';
import { addDetectCommand } from './cli/commands/detect/command.ts';
import { addDeviceCommands } from './cli/commands/device/command.ts';
import type { Entered } from './cli/commands/device/lock-out.ts';
import { addDoctorCommand } from './cli/commands/doctor/command.ts';
import { addDrainCommand } from './cli/commands/drain/command.ts';
import { addFlashCommand } from './cli/commands/flash.ts';
import { addFleetCommands } from './cli/commands/fleet/command.ts';
import { addGatewayCommands } from './cli/commands/gateway/command.ts';
import { addJobsCommands } from './cli/commands/jobs/command.ts';
import { addKvCommands } from './cli/commands/kv/command.ts';
import { addLockCommand } from './cli/commands/lock/command.ts';
import { addPubCommand } from './cli/commands/pub/command.ts';
import { addQueryCommand } from './cli/commands/query/command.ts';
import { addRolloutCommands } from './cli/commands/rollout/command.ts';
import { addShadowCommands } from './cli/commands/shadow/command.ts';
import { addShardsCommands } from './cli/commands/shards/command.ts';
import { addShimCommand } from './cli/commands/shim.ts';
import { addSimCommand } from './cli/commands/sim/command.ts';
import { addStatusCommand } from './cli/commands/status/command.ts';
import { addStoreCommands } from './cli/commands/store/command.ts';
import { addSubCommand } from './cli/commands/sub/command.ts';
import { addTimeCommands } from './cli/commands/time/command.ts';
import { addTopCommand } from './cli/commands/top/command.ts';
import { addUpCommand } from './cli/commands/up/command.ts';
import { addUserCommands } from './cli/commands/user/command.ts';
import { overrideExits } from './core/command/options.ts';
import { EXIT, errorLine, exitCodeOf } from './core/errors/index.ts';
import { VERSION } from './core/version.ts';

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
  (await import('./cli/clients/audit-log.ts')).enteredIfHeard(data, act, deed);

addUpCommand(program, import.meta.filename);
addBrokerCommand(program);
addStoreCommands(program);
addConsoleCommand(program);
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
