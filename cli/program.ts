import { type CommandIo, io } from '../core/base/command/io.ts';
import { commandTree, pasteableText } from '../core/base/command/pasteable-command.ts';
import { gatewayWarnings } from '../core/clients/gateway-client/warnings.ts';
import { VERSION } from '../core/version.ts';
import { Command } from './arguments/lattice-command.ts';
import { addAlertCommands } from './commands/alert/command.ts';
import { addArtifactCommands } from './commands/artifact/command.ts';
import { addAuditCommands } from './commands/audit/command.ts';
import { addAutomationCommands } from './commands/automation/command.ts';
import { addBackupCommands } from './commands/backup/command.ts';
import { addBrokerCommand } from './commands/broker.ts';
import { addCaCommands } from './commands/ca.ts';
import { addChaosCommand } from './commands/chaos/command.ts';
import { addCompletionCommand } from './commands/completion.ts';
import { addConsoleCommand } from './commands/console.ts';
import { addConsumerCommands } from './commands/consumer/command.ts';
import { addCredentialsCommand } from './commands/credentials.ts';
import { addDataCommands } from './commands/data/command.ts';
import { addDeadLetterCommands } from './commands/dead-letter/command.ts';
import { addDecodeCommand } from './commands/decode/command.ts';
import { addDetectCommand } from './commands/detect.ts';
import { addDeviceCommands } from './commands/device/command.ts';
import { addDoctorCommand } from './commands/doctor/command.ts';
import { addDrainCommand } from './commands/drain/command.ts';
import { addEncryptionCommands } from './commands/encryption/command.ts';
import { addEnergyCommand } from './commands/energy/command.ts';
import { addFlashCommand } from './commands/flash.ts';
import { addFleetCommands } from './commands/fleet/command.ts';
import { addGapCommands } from './commands/gap/command.ts';
import { addGatewayCommands } from './commands/gateway/command.ts';
import { addGrafanaCommands } from './commands/grafana/command.ts';
import { addHelpCommand } from './commands/help.ts';
import { addHubCommands } from './commands/hub/command.ts';
import { addInputCommands } from './commands/input/command.ts';
import { addJobsCommands } from './commands/jobs/command.ts';
import { addKeyCommands } from './commands/key/command.ts';
import { addKvCommands } from './commands/kv/command.ts';
import { addLocationCommands } from './commands/location/command.ts';
import { addLockCommand } from './commands/lock/command.ts';
import { addLoginCommands } from './commands/login/command.ts';
import { addMeterCommands } from './commands/meter/command.ts';
import { addMetricCommands } from './commands/metric/command.ts';
import { addModbusCommands } from './commands/modbus/command.ts';
import { addNodeCommands, addTokenCommands } from './commands/node/command.ts';
import { addNoteCommands } from './commands/note/command.ts';
import { addPriceCommands } from './commands/price/command.ts';
import { addProfileCommands } from './commands/profile/command.ts';
import { addPubCommand } from './commands/pub/command.ts';
import { addQueryCommand } from './commands/query/command.ts';
import { addRolloutCommands } from './commands/rollout/command.ts';
import { addSecretCommands } from './commands/secret/command.ts';
import { addConfigCommands, addServeCommand } from './commands/serve/command.ts';
import { addServiceCommands } from './commands/service/command.ts';
import { addShadowCommands } from './commands/shadow/command.ts';
import { addShardsCommands } from './commands/shards/command.ts';
import { addShimCommand } from './commands/shim.ts';
import { addSimCommand } from './commands/sim/command.ts';
import { addSiteCommands } from './commands/site/command.ts';
import { addSsoCommands } from './commands/sso/command.ts';
import { addStateCommands } from './commands/state/command.ts';
import { addStatusCommand } from './commands/status/command.ts';
import { addStoreCommands } from './commands/store/command.ts';
import { addSubCommand } from './commands/sub/command.ts';
import { addTimeCommands } from './commands/time/command.ts';
import { addTopCommand } from './commands/top/command.ts';
import { addTraceCommand } from './commands/trace/command.ts';
import { addUpCommand } from './commands/up/command.ts';
import { addUserCommands } from './commands/user/command.ts';

const warned = new WeakMap<CommandIo, string>();

/** Prints each warning only once, since a command that polls gets the same warning with each response. */
function warnOnce(warning: string): void {
  const earlier = warned.get(io()) ?? '';
  if (earlier.includes(warning)) return;
  io().stderr.write(`Warning: ${warning}\n`);
  warned.set(io(), earlier + warning);
}

/** The command tree; implementations load on demand. `entry` is the script that `up` spawns. */
export function createProgram(entry: string): Command {
  const program = new Command('lattice')
    .description('An IoT sensor mesh: federated MQTT brokers, edge gateways and a time-series store for Grafana.')
    .configureOutput({
      writeOut: (text) => io().stdout.write(pasteableText(text)),
      writeErr: (text) => io().stderr.write(pasteableText(text)),
    })
    .version(VERSION)
    .showHelpAfterError('See --help.');
  gatewayWarnings.report = warnOnce;
  commandTree.root = program;

  program.commandsGroup('Everyday:');
  addUpCommand(program, entry);
  addServeCommand(program);
  addCredentialsCommand(program);
  addStatusCommand(program);
  addDeviceCommands(program);
  addInputCommands(program);
  addMetricCommands(program);
  addProfileCommands(program);
  addAlertCommands(program);
  addAutomationCommands(program);
  addSubCommand(program);
  addPubCommand(program);
  addDecodeCommand(program);
  addTopCommand(program);
  addDoctorCommand(program);
  addTraceCommand(program);

  program.commandsGroup('Devices and updates:');
  addSimCommand(program);
  addFlashCommand(program);
  addShimCommand(program);
  addModbusCommands(program);
  addShadowCommands(program);
  addFleetCommands(program);
  addArtifactCommands(program);
  addRolloutCommands(program);
  addSecretCommands(program);

  program.commandsGroup('Data:');
  addDataCommands(program);
  addNoteCommands(program);
  addConsumerCommands(program);
  addEnergyCommand(program);
  addQueryCommand(program);
  addStoreCommands(program);
  addGrafanaCommands(program);
  addDeadLetterCommands(program);
  addGapCommands(program);
  addDetectCommand(program);

  program.commandsGroup('Administration:');
  addSiteCommands(program);
  addHubCommands(program);
  addPriceCommands(program);
  addMeterCommands(program);
  addLocationCommands(program);
  addNodeCommands(program);
  addTokenCommands(program);
  addConfigCommands(program);
  addLoginCommands(program);
  addBackupCommands(program);
  addEncryptionCommands(program);
  addUserCommands(program);
  addSsoCommands(program);
  addCaCommands(program);
  addKeyCommands(program);
  addAuditCommands(program);
  addJobsCommands(program);
  addTimeCommands(program);
  addShardsCommands(program);
  addDrainCommand(program);
  addChaosCommand(program, entry);

  program.commandsGroup('Coordination:');
  addKvCommands(program);
  addStateCommands(program);
  addLockCommand(program);

  program.commandsGroup('Services:');
  addBrokerCommand(program);
  addGatewayCommands(program);
  addConsoleCommand(program);
  addServiceCommands(program, entry);

  program.commandsGroup('Help:');
  addCompletionCommand(program);
  addHelpCommand(program);
  return program;
}
