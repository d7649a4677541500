/* Messages and requests that are each within the allowed size, but with which one account could stall a node or exhaust a quota. */
import { connect } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { connectAsync } from 'mqtt';
import { meshTopic } from '../../../core/protocol/index.ts';
import type { Endpoints } from '../../../core/site/local-mesh/index.ts';
import {
  type CostlyMessage,
  deviceList,
  posingReading,
  sharedAvailability,
  times,
} from '../../support/costly-messages.ts';
import { lattice } from '../../support/mesh.ts';
import { settledCount } from '../ingest/trial.ts';

export interface Node {
  endpoints: Endpoints;
  dataDir: string;
  port: number;
}
type Login = { username: string; password: string };

/** A case adds its own account, and returns a function that sends the costly input. Sending may last until the signal aborts. */
type Case = (node: Node) => Promise<(signal: AbortSignal) => Promise<unknown>>;

const DAY_MS = 86_400_000;
const UPLOAD_BYTES = 2 * 1_024 * 1_024;

async function command({ dataDir }: Node, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await lattice(...args, '--json', '--data', dataDir);
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

export async function addAccount(node: Node, noun: string, username: string, ...args: string[]): Promise<Login> {
  return { username, password: JSON.parse(await command(node, noun, 'add', username, ...args)).password };
}

async function publish({ port }: Node, { username, password }: Login, messages: CostlyMessage[]): Promise<void> {
  const client = await connectAsync(`mqtt://127.0.0.1:${port}`, { username, password, reconnectPeriod: 0 });
  await Promise.all(messages.map(({ topic, payload }) => client.publishAsync(topic, payload, { qos: 1 })));
  await client.endAsync();
}

const published =
  (name: string, kind: string | undefined, messages: (site: string) => CostlyMessage[]): Case =>
  async (node) => {
    const login = await addAccount(node, 'device', name, ...(kind ? ['--kind', kind] : []));
    const prepared = messages(node.endpoints.site);
    return () => publish(node, login, prepared);
  };

/** Requests two exports with one row per second: one of two years, which is refused, and one of ten days, which a gateway streams. */
const longExport: Case = async (node) => {
  const { endpoints } = node;
  const { username, password } = await addAccount(node, 'user', 'rita', '--role', 'reader');
  const readings = [730, 0].map((days) => ({
    topic: meshTopic(endpoints.site, 'meter', 'state'),
    payload: JSON.stringify({ ts: Date.now() - days * DAY_MS, energy: 1_000 - days }),
  }));
  await publish(node, endpoints, readings);
  if ((await settledCount(endpoints, 'energy', 0, 2, 10_000)) < 2) throw new Error('The meter was not stored.');
  const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}`, 'content-type': 'application/json' };
  return async (signal) => {
    for (const from of [undefined, '10d']) {
      const body = JSON.stringify({ device: ['meter'], every: '1s', from });
      const response = await fetch(`${endpoints.gateways[0]?.http}/data/export`, {
        method: 'POST',
        headers,
        body,
        signal,
      });
      if (!response.ok) throw new Error(await response.text());
      response.body?.pipeTo(new WritableStream()).catch(() => {});
    }
  };
};

const stalledUploads: Case = async (node) => {
  const [path] = /\/in\/\w+/.exec(await command(node, 'device', 'add', 'station', '--kind', 'http')) as RegExpExecArray;
  const body = Buffer.alloc(UPLOAD_BYTES - 1, ' ');
  return async (signal) => {
    const sockets = times(200, () => connect(node.port, '127.0.0.1').on('error', () => {}));
    signal.addEventListener('abort', () => sockets.map((socket) => socket.destroy()));
    for (const socket of sockets) socket.write(`POST ${path} HTTP/1.1\r\nContent-Length: ${UPLOAD_BYTES}\r\n\r\n`);
    // Yield to the event loop after each body, so as not to delay the client that measures latency, which runs in this process too.
    for (const socket of sockets) await setImmediate(socket.write(body));
  };
};

const inventedFields = (device: number): CostlyMessage => ({
  topic: `zigbee2mqtt/invented${device}`,
  payload: JSON.stringify(Object.fromEntries(times(60, (field) => [`f${device}x${field}`, 1]))),
});

/** A Zigbee2MQTT device definition with three numeric properties, each with a description of `helpLength` characters. */
const definitionOf = (helpLength: number): object => ({
  vendor: 'Acme',
  model: 'TH1',
  exposes: times(3, (nth) => ({
    type: 'numeric',
    property: `p${nth}`,
    unit: 'W',
    description: 'x'.repeat(helpLength),
  })),
});

const invalidReadings = (site: string): CostlyMessage => ({
  topic: meshTopic(site, 'logger', 'backfill'),
  payload: JSON.stringify(times(10_000, (nth) => ({ n: 'level', t: (Date.now() + DAY_MS) / 1_000 + nth, v: 1 }))),
});

export const COSTLY: Record<string, Case> = {
  'device-list': published('zigbee2mqtt', 'zigbee2mqtt', () => [deviceList(20_000), deviceList(4_000)]),
  definitions: published('zigbee2mqtt', 'zigbee2mqtt', () =>
    ['a', 'b'].map((prefix) => deviceList(4_000, prefix, definitionOf(50))),
  ),
  'long-list': published('zigbee2mqtt', 'zigbee2mqtt', () => [deviceList(4_000, 'd', definitionOf(1_250))]),
  invalid: published('logger', undefined, (site) => [invalidReadings(site)]),
  discovery: published('big', 'homeassistant', () => [sharedAvailability()]),
  export: longExport,
  names: published('zigbee2mqtt', 'zigbee2mqtt', () => times(70, inventedFields)),
  uploads: stalledUploads,
  original: published('poser', undefined, (site) => [posingReading(site, 'poser', 'freezer')]),
};
