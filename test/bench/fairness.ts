import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connectAsync, type MqttClient } from 'mqtt';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { meshTopic } from '../../core/protocol/index.ts';
import { lattice } from '../support/mesh.ts';
import { mosquittoSide } from './broker/mosquitto.ts';
import { ACCOUNT } from './broker/side.ts';
import { addAccount, COSTLY } from './fairness/costly.ts';
import { type FloodSpec, startFlood } from './fairness/flood.ts';
import { median } from './figures.ts';
import { startLattice } from './ingest/lattice.ts';
import { settledCount } from './ingest/trial.ts';
import { checkCases, FLAG, readOptions, runIn, TEXT, wholeNumber } from './program.ts';
import { figureOf, type OwnFigure, tellFigures } from './tell.ts';

const PUBACK_GOAL_MS = 500;
const ALERT_GOAL_MS = 3_000;
const PROBE_INTERVAL_MS = 250;
const COSTLY_PROBE_INTERVAL_MS = 50;
/** Fewer than ten, because ten alerts of one rule would be grouped into a single notification. */
const ALERTS = 9;
const ALERT_WAIT_MS = 40_000;
const STORE_QUIET_MS = 10_000;

const HELP = `npm run bench -- fairness [OPTIONS]

flood: One device publishes to \`lattice serve\` in a loop, from its own process and without waiting for PUBACKs. Meanwhile another client
of the same account publishes a QoS 1 reading every ${PROBE_INTERVAL_MS} ms, and ${ALERTS} of them breach an alert rule. Measures the
time to each PUBACK and to each alert on MQTT, and counts the flooder's readings in the store. Mosquitto, without persistence, gets
the same flood.

${Object.keys(COSTLY).join(', ')}: One account sends a costly input to a new node. Meanwhile a device with its own account
publishes every ${COSTLY_PROBE_INTERVAL_MS} ms, and ends with a new metric name. Measures its slowest PUBACK, its readings in the store,
and the node's peak memory (on Linux).

Exit code 1 when a goal is missed, 2 when it cannot run.

  --case NAME   only this case; may be repeated
  --quick       no flood at QoS 0, and 2 s instead of 5 s after a costly input
  --seconds N   length of a flood (default: 12)
  --json        ends in one line of figures
  --help        this text`;

const options = readOptions(HELP, { quick: FLAG, seconds: TEXT, case: { ...TEXT, multiple: true } });
const CASES = ['flood', ...Object.keys(COSTLY)];
checkCases(options.case, CASES);
const cases = options.case ?? CASES;
const floodMs = 1_000 * wholeNumber('seconds', options.seconds, 12);

type Target = Pick<FloodSpec, 'port' | 'username' | 'password'>;

interface Probed {
  /** When each breaching device published, by its name. */
  sentMs: Map<string, number>;
  pubacksMs: number[];
  flooded: number;
}

await runIn(tmpdir(), 'bench-fairness', async (folder) => {
  const figures: OwnFigure[] = [];
  for (const qos of options.quick ? ([1] as const) : ([1, 0] as const)) {
    if (!cases.includes('flood')) break;
    const own = [...(await measureLattice(folder, qos)), ...(await measureMosquitto(folder, qos))];
    figures.push(...own.map((figure) => ({ ...figure, name: `QoS ${qos} flood: ${figure.name}` })));
  }
  for (const name of cases) if (name !== 'flood') figures.push(...(await measureCostly(folder, name)));
  tellFigures('fairness', figures, options.json);
});

async function measureLattice(folder: string, qos: 0 | 1): Promise<OwnFigure[]> {
  const side = await startLattice('serve', { folder });
  const { site, username, password, dataDir } = side.endpoints;
  const added = await lattice('alert', 'add', 'warm', '--when', 'temperature > -15', '--data', dataDir);
  if (added.code !== 0) throw new Error(added.stderr);
  const target = { port: side.ports[0] as number, username, password };
  const victim = await connectTo(target);
  const alertedMs = new Map<string, number>();
  victim.on('message', (_topic, payload) => {
    for (const device of JSON.parse(payload.toString()).devices) alertedMs.set(device, performance.now());
  });
  await victim.subscribeAsync(`lattice/alerts/${site}/warm`, { qos: 1 });
  const { sentMs, pubacksMs, flooded } = await probe(target, victim, site, qos);
  const deadlineMs = performance.now() + ALERT_WAIT_MS;
  while (alertedMs.size < sentMs.size && performance.now() < deadlineMs) await delay(systemClock, PROBE_INTERVAL_MS);
  // For an alert that never arrived, use the time spent waiting for it as its latency.
  const alertsMs = [...sentMs].map(([device, atMs]) => (alertedMs.get(device) ?? performance.now()) - atMs);
  const stored = await settledCount(side, 'level', 0, flooded, STORE_QUIET_MS);
  await victim.endAsync();
  await side.stop();
  return [
    ...latencyFigures('PUBACK', pubacksMs, PUBACK_GOAL_MS),
    ...latencyFigures('alert', alertsMs, ALERT_GOAL_MS),
    figureOf(
      "flooder's readings stored",
      stored,
      'readings',
      `all ${flooded.toLocaleString('en')}`,
      stored === flooded,
    ),
  ];
}

async function measureCostly(folder: string, name: string): Promise<OwnFigure[]> {
  const side = await startLattice('serve', { folder });
  const node = { ...side, port: side.ports[0] as number };
  const victim = await connectTo({ port: node.port, ...(await addAccount(node, 'device', 'freezer')) });
  const send = await COSTLY[name]!(node);
  const memoryMb = (key: string): number =>
    Math.round(Number.parseInt(readFileSync(`/proc/${side.pids[0]}/status`, 'utf8').split(`${key}:`)[1]!, 10) / 1_024);
  const beforeMb = memoryMb('VmRSS');
  const pubacks: Promise<number>[] = [];
  const publish = (reading: object): void => {
    const [atMs, topic] = [performance.now(), meshTopic(side.endpoints.site, 'freezer', 'state')];
    pubacks.push(victim.publishAsync(topic, JSON.stringify(reading), { qos: 1 }).then(() => performance.now() - atMs));
  };
  const probing = setInterval(() => publish({ humidity: 40 }), COSTLY_PROBE_INTERVAL_MS);
  const ended = new AbortController();
  await send(ended.signal);
  await delay(systemClock, options.quick ? 2_000 : 5_000);
  clearInterval(probing);
  publish({ humidity: 40, frost_depth: 1 });
  const worstMs = Math.round(Math.max(...(await Promise.all(pubacks))));
  const stored = await settledCount(side, 'humidity', 0, pubacks.length, STORE_QUIET_MS);
  const named = await settledCount(side, 'frost_depth', 0, 1, STORE_QUIET_MS);
  const peakMb = memoryMb('VmHWM');
  ended.abort();
  await victim.endAsync();
  await side.stop();
  return [
    figureOf(`${name}: PUBACK, worst`, worstMs, 'ms', `under ${PUBACK_GOAL_MS}`, worstMs < PUBACK_GOAL_MS),
    figureOf(`${name}: readings stored`, stored, 'readings', `all ${pubacks.length}`, stored === pubacks.length),
    figureOf(`${name}: new metric stored`, named, 'values', '1', named === 1),
    figureOf(`${name}: memory before`, beforeMb, 'MB'),
    figureOf(`${name}: memory, peak`, peakMb, 'MB'),
  ];
}

async function measureMosquitto(folder: string, qos: 0 | 1): Promise<OwnFigure[]> {
  const broker = await mosquittoSide.single(join(folder, `mosquitto-${qos}`));
  const target = { port: broker.publishPort, ...ACCOUNT };
  const victim = await connectTo(target);
  const { pubacksMs } = await probe(target, victim, 'home', qos);
  await victim.endAsync();
  await broker.stop();
  return latencyFigures("Mosquitto's PUBACK", pubacksMs);
}

function connectTo({ port, username, password }: Target): Promise<MqttClient> {
  return connectAsync(`mqtt://127.0.0.1:${port}`, { username, password, clientId: 'victim', reconnectPeriod: 0 });
}

async function probe(target: Target, victim: MqttClient, site: string, qos: 0 | 1): Promise<Probed> {
  const flood = await startFlood({ ...target, clientId: 'flooder', topic: meshTopic(site, 'flooder', 'state'), qos });
  const sentMs = new Map<string, number>();
  const pubacks: Promise<number>[] = [];
  const startMs = performance.now();
  while (sentMs.size < ALERTS) {
    await delay(systemClock, PROBE_INTERVAL_MS);
    const device = `freezer-${sentMs.size}`;
    const atMs = performance.now();
    const isBreach = atMs - startMs >= (floodMs * (sentMs.size + 1)) / ALERTS;
    if (isBreach) sentMs.set(device, atMs);
    const reading = JSON.stringify({ temperature: isBreach ? -5 : -20 });
    const published = victim.publishAsync(meshTopic(site, device, 'state'), reading, { qos: 1 });
    pubacks.push(published.then(() => performance.now() - atMs));
  }
  flood.stop();
  return { sentMs, pubacksMs: await Promise.all(pubacks), flooded: (await flood.done).sent };
}

function latencyFigures(name: string, valuesMs: readonly number[], goalMs?: number): OwnFigure[] {
  const worstMs = Math.round(Math.max(...valuesMs));
  const goal = goalMs === undefined ? '' : `under ${goalMs.toLocaleString('en')}`;
  return [
    figureOf(`${name}, median`, Math.round(median(valuesMs)), 'ms'),
    figureOf(`${name}, worst`, worstMs, 'ms', goal, goalMs === undefined || worstMs < goalMs),
  ];
}
