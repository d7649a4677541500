/*
 * When `lattice serve` takes over a data folder of `lattice up`, it keeps only the first broker and gateway. Even after a clean stop, the
 * others may hold readings or changes that the first ones lack. So all brokers and gateways run once more, on loopback ports that no device
 * knows, until that data has been passed on. This is an ordinary run of `up`, so it is safe to kill at any time.
 */
import { loginPassword } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { pasteableCommand } from '../../../core/base/command/pasteable-command.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { BrokerConnector } from '../../../core/net/mqtt/index.ts';
import {
  brokerUrlsOf,
  certificateRenewer,
  endpointsOf,
  loadSecrets,
  loadSettings,
  type MeshCounts,
  type MeshLayout,
  type MeshNetwork,
  meshConfigs,
  type ProcessConfig,
  planMesh,
  portsOf,
  runsEmbeddedStore,
  shimConfig,
  siteEngines,
  tlsSettingsOf,
  trustEndpoints,
  withSettings,
} from '../../../core/site/local-mesh/index.ts';
import { refuse } from '../../../server/refuse.ts';
import { meshStatus } from '../../offline/status/status.ts';
import { freePorts } from '../up/free-ports.ts';
import { Supervisor } from '../up/supervisor.ts';
import { drainShim } from './drain-shim.ts';
import { awaitDrained } from './drained.ts';
import { handOverFiles } from './gateway-files.ts';

/** How long a gateway may take to stop before it is killed. The first gateway needs time to save its final counts. */
const GATEWAY_STOP_MS = 60_000;

const tell = (text: string): void => void io().stderr.write(`${text}\n`);

/**
 * Runs the processes of a `lattice up` folder until their queued readings are stored, then hands the other gateways' files to the first.
 * Throws REFUSED_FOR_SAFETY if the queues do not drain, or the error of a process that fails to start.
 */
export async function drainFolder(
  dataDir: string,
  counts: MeshCounts,
  network: MeshNetwork,
  portBase?: number,
): Promise<void> {
  tell(`Taking over ${dataDir} from \`lattice up\`. Storing its queued readings first …`);
  const settings = loadSettings(dataDir);
  const secrets = await loadSecrets(dataDir);
  const site = { site: secrets.site, tls: tlsSettingsOf(dataDir, settings), engines: siteEngines(settings) };
  await certificateRenewer(dataDir)(network, clock.wallMs());
  const shape = { ...counts, devices: 0, demo: false };
  const { length } = portsOf(planMesh(shape));
  const layout = planMesh({ ...shape, ...site, portBase: await freePorts(length, portBase && portBase + length) });
  const configs = withSettings(dataDir, meshConfigs(layout, secrets, dataDir), settings)
    .filter(({ kind }) => kind !== 'console' && (kind !== 'store' || runsEmbeddedStore(layout.engines)))
    .map((each): ProcessConfig => ({ ...each, config: { ...each.config, ...overridesOf(each, layout) } }));
  const endpoints = endpointsOf(layout, { secrets, dataDir, pidOf: () => 0 });
  trustEndpoints(endpoints);
  const onRestarting = (name: string, reason: string): void => tell(`${name} ${reason}; restarting.`);
  const supervisor = new Supervisor({ dataDir, entry: process.argv[1] as string, onRestarting, onReady() {} });
  const command = pasteableCommand(dataDir);
  try {
    await supervisor.startParts(configs);
    const unsent = await drainShim(dataDir, shimConfig(layout, secrets, dataDir), clock);
    if (unsent !== undefined) refuse(`${dataDir} was not taken over: ${unsent}.`);
    const obstacle = await awaitDrained(() => meshStatus(endpoints, clock), clock);
    if (obstacle !== undefined)
      refuse(
        `${dataDir} was not taken over: ${obstacle}. Start \`${command('up --no-demo')}\`, fix what \`${command('status')}\` reports, stop it and try again. To accept the loss instead, add --force-layout.`,
      );
    await supervisor.stopKind('gateway', GATEWAY_STOP_MS);
    const folderOf = (id: string): string => String(configs.find(({ name }) => name === id)?.config['dataDir']);
    for (const { id } of layout.gateways.slice(1)) {
      await endSession(brokerUrlsOf(layout)[0] as string, id, secrets.siteKey);
      await handOverFiles(folderOf(id), folderOf('gateway-1'));
    }
  } finally {
    await supervisor.stop();
  }
}

/**
 * A process's config overrides while draining. Gateways connect to the first broker, and only that broker runs bridges, so that new
 * readings arrive only there. A gateway's `admin` section is removed, so that no scheduled backup starts.
 */
function overridesOf({ kind, name }: ProcessConfig, layout: MeshLayout): object {
  if (kind === 'gateway') return { broker: { url: brokerUrlsOf(layout)[0] }, admin: undefined };
  return kind === 'broker' && name !== 'broker-1' ? { bridges: [] } : {};
}

/** Ends a gateway's persistent session, for which the broker would go on queuing messages. */
async function endSession(url: string, id: string, siteKey: string): Promise<void> {
  const login = { clientId: id, username: id, password: loginPassword(siteKey, 'gateway', id), clean: true };
  for (const client of await new BrokerConnector({ brokers: [url] }).connectAll(login)) await client.endAsync();
}
