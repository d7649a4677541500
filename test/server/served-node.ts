import mqtt, { type IClientOptions, type MqttClient, type OnMessageCallback } from 'mqtt';
import { expect } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { lattice, type TestMesh } from '../support/mesh.ts';

export interface Login {
  username: string;
  password: string;
}

export async function json<T = Login>(node: TestMesh, line: string): Promise<T> {
  const { code, stdout, stderr } = await lattice(...line.split(' '), '--json', '--data', node.dataDir);
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

/** Connects to the node over MQTT. `onMessage` also gets the messages that arrive with the CONNACK. */
export function connect(
  node: TestMesh,
  { username, password }: Login,
  options: IClientOptions = {},
  onMessage: OnMessageCallback = () => {},
): Promise<MqttClient> {
  const client = mqtt.connect(`mqtt://127.0.0.1:${node.broker(0).port}`, {
    username,
    password,
    reconnectPeriod: 0,
    ...options,
  });
  return new Promise((resolve, reject) => {
    client
      .on('message', onMessage)
      .on('error', reject)
      .once('connect', () => resolve(client));
    client.once('close', () => reject(new Error('The connection closed.')));
  });
}

/** Logs in over MQTT and resolves with the CONNACK return code. */
export function mqttLogin(node: TestMesh, login: Login): Promise<unknown> {
  return connect(node, login).then(
    (client) => client.endAsync().then(() => 0),
    (error) => error.code ?? error,
  );
}

/** The HTTP status codes that this login gets from the broker, gateway, store and console. */
export function httpLogins({ endpoints }: TestMesh, { username, password }: Login): Promise<number[]> {
  const urls = [
    `${endpoints.brokers[0]?.http}/metrics`,
    `${endpoints.gateways[0]?.http}/metrics`,
    `${endpoints.store.url}/query?q=SHOW+DATABASES`,
    new URL('/api/mesh', endpoints.console),
  ];
  const headers = { authorization: basicAuthHeader(username, password) };
  return Promise.all(urls.map(async (url) => (await fetch(url, { headers })).status));
}

/** The `level` of every stored reading, sorted. */
export async function storedLevels(node: TestMesh): Promise<number[]> {
  const [series] = await queryStore(node.endpoints, 'SELECT level FROM reading');
  return (series?.values ?? []).map(([, level]) => Number(level)).sort((a, b) => a - b);
}

export async function kill(node: TestMesh): Promise<void> {
  process.kill(node.pid, 'SIGKILL');
  await node.interrupt();
}

/** The Prometheus metrics of one of the node's parts. */
export async function scrape({ endpoints }: TestMesh, url: string | undefined): Promise<string> {
  const headers = { authorization: basicAuthHeader(endpoints.username, endpoints.password) };
  return (await fetch(`${url}/metrics`, { headers })).text();
}
