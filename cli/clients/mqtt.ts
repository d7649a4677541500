import { resolve } from 'node:path';
import { ErrorWithSubackPacket, type MqttClient } from 'mqtt';
import { ADMIN_USERNAME, loginPassword } from '../../core/auth/index.ts';
import { codeOf, EXIT, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { urlForLogin } from '../../core/net/http/plaintext.ts';
import { hostOf, isTlsUrl, remoteTlsUrl } from '../../core/net/index.ts';
import { BrokerConnector } from '../../core/net/mqtt/index.ts';
import { trustCa } from '../../core/net/tls/index.ts';
import { isContext } from '../../core/site/local-mesh/contexts.ts';
import {
  commandBrokerUrl,
  type Endpoints,
  hasCertificates,
  loadEndpoints,
  readSecrets,
} from '../../core/site/local-mesh/index.ts';

export interface ConnectionOptions {
  data: string;
  broker?: string | undefined;
  username?: string | undefined;
  password?: string | undefined;
}

const CONNECT_TIMEOUT_MS = 5_000;
const DEFAULT_PORT = 1_883;
const DEFAULT_TLS_PORT = 8_883;

/** Throws UNREACHABLE, AUTH_FAILED. */
export function connectClient(options: ConnectionOptions): Promise<MqttClient> {
  let connection = connectTo(addressOf(options));
  if (options.broker !== undefined || !isContext(options.data)) return connection;
  for (const broker of loadEndpoints(options.data).brokers.slice(1)) {
    connection = connection.catch((error: unknown) => {
      if (codeOf(error) !== 'UNREACHABLE') throw error;
      return connectTo(addressOf({ ...options, broker: commandBrokerUrl(broker) }));
    });
  }
  return connection;
}

/** Connects to one of a mesh's brokers as its operator. Throws UNREACHABLE, AUTH_FAILED. */
export function connectToBroker(endpoints: Endpoints, broker: Endpoints['brokers'][number]): Promise<MqttClient> {
  const { username, password } = loginOf(endpoints);
  return connectTo({ url: commandBrokerUrl(broker), http: broker.http, username, password });
}

/** A trial copy's broker accepts only the admin account. */
function loginOf(endpoints: Endpoints): { username: string; password: string } {
  const key = endpoints.isTrial && readSecrets(endpoints.dataDir)?.siteKey;
  return key ? { username: ADMIN_USERNAME, password: loginPassword(key, 'operator', ADMIN_USERNAME) } : endpoints;
}

/** Does not retry, so that a command reports a failure at once. */
async function connectTo({ url, http, username, password }: Address): Promise<MqttClient> {
  try {
    const login = { ...(username !== undefined && { username }), ...(password !== undefined && { password }) };
    const [client] = await new BrokerConnector({ brokers: [url] }).connectAll(login);
    return client as MqttClient;
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 3) {
      if (http !== undefined && (await isAcceptingClients(http)))
        throw new LatticeError('AUTH_THROTTLED', `${url} is throttling logins.`, { exitCode: EXIT.unreachable });
      throw new LatticeError('UNREACHABLE', `${url} is unavailable: it is draining, or throttling logins.`, { cause });
    }
    const isRefused = cause instanceof Error && 'code' in cause && (cause.code === 4 || cause.code === 5);
    throw new LatticeError(isRefused ? 'AUTH_FAILED' : 'UNREACHABLE', `${url}: ${messageOf(cause)}.`, { cause });
  }
}

/** MQTT 3.1.1 has one return code for a broker that drains and one that throttles; /health distinguishes them. */
function isAcceptingClients(http: string): Promise<boolean> {
  return fetch(`${http}/health`, { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) })
    .then(async (response) => (await response.json()).ok === true)
    .catch(() => false);
}

/** Rejects with UNREACHABLE when the connection ends; for use in Promise.race. */
export function connectionLost(client: MqttClient): Promise<never> {
  const lost = new Promise<never>((_resolve, reject) => {
    let reason = 'The broker closed the connection.';
    client.once('error', (error) => {
      reason = `The connection failed: ${messageOf(error)}.`;
    });
    client.once('close', () => reject(new LatticeError('UNREACHABLE', reason)));
  });
  // Avoids an unhandled rejection once the race is over.
  lost.catch(() => {});
  return lost;
}

/** Throws TOPIC_FORBIDDEN naming the refused filters, and UNREACHABLE if the connection ends first. */
export async function subscribe(client: MqttClient, filters: readonly string[], qos: 0 | 1 | 2): Promise<void> {
  try {
    await Promise.race([client.subscribeAsync([...filters], { qos }), connectionLost(client)]);
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    if (messageOf(cause).startsWith('Invalid topic')) {
      throw new LatticeError('USAGE', `Invalid MQTT topic filter: ${filters.join(', ')}.`, { cause });
    }
    if (!(cause instanceof ErrorWithSubackPacket)) {
      throw new LatticeError('UNREACHABLE', `${messageOf(cause)}.`, { cause });
    }
    // MQTT 3.1.1, 3.9.3: 0x80 is a failure.
    const refused = filters.filter((_, index) => cause.packet.granted[index] === 0x80);
    throw new LatticeError('TOPIC_FORBIDDEN', `Not authorized to subscribe to ${refused.join(', ')}.`, { cause });
  }
}

const THIS_MACHINE = ['localhost', '127.0.0.1', '::1'];

/** The data folder's mesh, if the broker at `url` belongs to it. No other broker may receive the operator's password. */
export function meshOf(url: string, data: string): Endpoints | undefined {
  if (!URL.canParse(url)) return undefined;
  const { port, protocol } = new URL(url);
  const hostname = hostOf(url);
  const hosts = THIS_MACHINE.includes(hostname) ? THIS_MACHINE : [hostname];
  try {
    const mesh = loadEndpoints(resolve(data));
    const isDeviceHost = [...(mesh.deviceHosts ?? []), mesh.floatingAddress].includes(hostname);
    const isIt = (broker: Endpoints['brokers'][number]): boolean =>
      (isDeviceHost || hosts.includes(broker.host)) &&
      [broker.port, broker.tlsPort, broker.wsPort].includes(
        Number(port || (protocol === 'mqtts:' ? DEFAULT_TLS_PORT : DEFAULT_PORT)),
      );
    return mesh.brokers.some(isIt) ? mesh : undefined;
  } catch (error) {
    if (codeOf(error) === 'UNREACHABLE') return undefined;
    throw error;
  }
}

interface Address {
  url: string;
  http?: string | undefined;
  username: string | undefined;
  password: string | undefined;
}

function addressOf({ data, broker, username, password }: ConnectionOptions): Address {
  if (broker !== undefined) {
    const mesh = meshOf(broker, data);
    const url = hasCertificates(mesh) ? remoteTlsUrl(broker) : urlForLogin(broker, { username });
    if (isTlsUrl(url)) trustCa(mesh?.ca ?? '');
    const operator = username === undefined ? mesh : undefined;
    return { url, username: username ?? operator?.username, password: password ?? operator?.password };
  }
  const endpoints = loadEndpoints(resolve(data));
  const first = endpoints.brokers[0] as Endpoints['brokers'][number];
  return {
    url: commandBrokerUrl(first),
    http: first.http,
    username: username ?? loginOf(endpoints).username,
    password: password ?? loginOf(endpoints).password,
  };
}
