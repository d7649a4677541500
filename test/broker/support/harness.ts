import { join } from 'node:path';
import { Writable } from 'node:stream';
import mqtt, { type IClientOptions, type MqttClient } from 'mqtt';
import { pino } from 'pino';
import { it, onTestFinished } from 'vitest';
import { type Broker, type BrokerDeps, brokerConfigSchema, createBroker } from '../../../broker/index.ts';
import { type Account, hashPassword, loginPassword } from '../../../core/auth/index.ts';
import { systemRandom } from '../../../core/base/random/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { eventually } from '../../support/eventually.ts';
import { freePorts } from '../../support/free-port.ts';
import { newFolder } from './store.ts';

export const SITE = 'home';
export const SITE_KEY = 'a site key for tests only';
export const OPERATOR = { username: 'olga', password: 'correct horse' };

/** Number of federated brokers that replace a single broker in the tests. */
const BROKERS = Number(process.env['LATTICE_TEST_BROKERS'] ?? 1);

/** Like `it`, but skipped on federated brokers. For tests of a single broker's own counters, limits and reports. */
export const itOfOneBroker = BROKERS > 1 ? it.skip : it;

type MachineRole = 'device' | 'gateway' | 'console';
type LogLine = Record<string, unknown> & { msg: string; code?: string };

export interface TestBroker {
  broker: Broker;
  port: number;
  dataDir: string;
  log: LogLine[];
  codes(): (string | undefined)[];
  stop(): Promise<void>;
}

/** Runs `action` when the current test ends. An afterEach here would apply only to the first file, because the module is cached. */
export function cleanup(action: () => Promise<unknown> | unknown): void {
  onTestFinished(async () => {
    await action();
  });
}

/** Whether the publish fast path is on. The broker suites run once with it and once without. */
const HOT_PATH = process.env['LATTICE_TEST_HOT_PATH'] !== '0';

let clientIds = 0;
let operatorAccount: Promise<Account> | undefined;

/** A raw configuration, as parsed from YAML. `parts` overrides the defaults. */
export async function testConfig(
  dataDir: string,
  parts: Record<string, unknown> = {},
): Promise<Record<string, unknown>> {
  operatorAccount ??= hashPassword(OPERATOR.password).then((passwordHash) => {
    return { username: OPERATOR.username, passwordHash, role: 'operator' as const };
  });
  const accounts = [await operatorAccount];
  return {
    id: 'b1',
    site: SITE,
    dataDir,
    listen: { port: 0 },
    siteKey: SITE_KEY,
    accounts,
    hotPath: HOT_PATH,
    ...parts,
  };
}

/**
 * Starts an in-process broker that stops when the test ends. With LATTICE_TEST_BROKERS=3 it starts a federated chain of three and
 * `connect` spreads clients over them by id, so the same tests also cover federation.
 */
export async function startBroker(
  parts: Record<string, unknown> = {},
  deps: Partial<BrokerDeps> = {},
  dataDir?: string,
): Promise<TestBroker> {
  const isPlain = Object.keys(parts).every((key) => key === 'limits') && Object.keys(deps).length === 0;
  return BROKERS > 1 && isPlain ? startSpread(parts, dataDir) : startOne(parts, deps, dataDir);
}

/** The ports of each chain, keyed by its first broker's port. */
const spreads = new Map<number, number[]>();

async function startSpread(parts: Record<string, unknown>, dataDir?: string): Promise<TestBroker> {
  const folder = dataDir ?? (await newFolder());
  const brokers = await startChain(BROKERS, parts, folder);
  const [first] = brokers as [TestBroker];
  spreads.set(
    first.port,
    brokers.map(({ port }) => port),
  );
  // A later test's broker may reuse the port.
  cleanup(() => spreads.delete(first.port));
  const stop = async (): Promise<void> => {
    await Promise.all(brokers.map((each) => each.stop()));
  };
  return { ...first, dataDir: folder, stop };
}

/** Starts brokers b1, b2, … federated in a chain. They share one log. */
export async function startChain(
  count: number,
  parts: Record<string, unknown> = {},
  dataDir?: string,
  deps: Partial<BrokerDeps> = {},
): Promise<TestBroker[]> {
  const folder = dataDir ?? (await newFolder());
  const linkPorts = await freePorts(count);
  const ids = linkPorts.map((_, index) => `b${index + 1}`);
  const brokers: TestBroker[] = [];
  const log: LogLine[] = [];
  for (const [index, id] of ids.entries()) {
    const peers = [index - 1, index + 1].flatMap((peer) =>
      peer in ids ? [{ id: ids[peer], host: '127.0.0.1', port: linkPorts[peer] }] : [],
    );
    const links = { listen: { port: linkPorts[index] }, peers };
    brokers.push(await startOne({ ...parts, id, links }, deps, join(folder, id), log));
  }
  await eventually(() => {
    for (const { broker } of brokers) {
      if (broker.reachable().length < count - 1) throw new Error('not linked yet');
    }
  });
  return brokers;
}

/** Picks a broker of the chain by client id, so that a client always gets the same one. */
function portFor(port: number, clientId: string): number {
  const ports = spreads.get(port);
  if (ports === undefined) return port;
  let sum = 0;
  for (const letter of clientId) sum += letter.charCodeAt(0);
  return ports[sum % ports.length] as number;
}

async function startOne(
  parts: Record<string, unknown> = {},
  deps: Partial<BrokerDeps> = {},
  dataDir?: string,
  log: LogLine[] = [],
): Promise<TestBroker> {
  const folder = dataDir ?? (await newFolder());
  const sink = new Writable({
    write(chunk: Buffer, _encoding, done) {
      log.push(JSON.parse(chunk.toString()) as LogLine);
      done();
    },
  });
  const config = brokerConfigSchema.parse(await testConfig(folder, parts));
  const broker = await createBroker(config, { clock: systemClock, random: systemRandom(), log: pino(sink), ...deps });
  await broker.start();
  cleanup(() => broker.stop());
  const codes = (): (string | undefined)[] => log.map((line) => line.code);
  return { broker, port: broker.addresses.port, dataDir: folder, log, codes, stop: () => broker.stop() };
}

/** Credentials for a machine account, with an unused client id that it may use. */
export function credentials(role: MachineRole, name: string): { username: string; password: string; clientId: string } {
  clientIds += 1;
  return { username: name, password: loginPassword(SITE_KEY, role, name), clientId: `${name}/${clientIds}` };
}

export interface Received {
  topic: string;
  payload: string;
  retain: boolean;
  qos: number;
  dup: boolean;
}

export interface TestClient {
  mqtt: MqttClient;
  received: Received[];
  /** The CONNACK's session-present flag. */
  sessionPresent: boolean;
  payloads(topic?: string): string[];
}

/** Connects MQTT.js with MQTT 3.1.1 and no reconnects, and records all received messages. */
export async function connect(port: number, options: IClientOptions = {}): Promise<TestClient> {
  const clientId = options.clientId ?? `anybody-${clientIds++}`;
  const client = mqtt.connect(`mqtt://127.0.0.1:${portFor(port, clientId)}`, {
    clientId,
    ...OPERATOR,
    reconnectPeriod: 0,
    ...options,
  });
  cleanup(() => client.endAsync(true));
  const received: Received[] = [];
  client.on('message', (topic, payload, { retain, qos, dup }) => {
    received.push({ topic, payload: payload.toString(), retain, qos, dup });
  });
  client.on('error', () => {});
  const connack = await new Promise<{ sessionPresent: boolean }>((resolve, reject) => {
    client.once('connect', resolve);
    client.once('error', reject);
    client.once('close', () => reject(new Error('closed before CONNACK')));
  });
  return {
    mqtt: client,
    received,
    sessionPresent: connack.sessionPresent,
    payloads: (topic) =>
      received.filter((each) => topic === undefined || each.topic === topic).map((each) => each.payload),
  };
}
