import { isIP } from 'node:net';
import type { Etcd3, IOptions } from 'etcd3';
import { LatticeError, messageOf } from '../../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../../core/base/time/index.ts';
import { readDeviceTls } from '../../../../../core/device/tls/index.ts';
import type { EtcdDriverConfig } from './config.ts';

/** Login timeout. etcd3 tries the members in order without a deadline, so a member that hangs would block every login. */
const LOGIN_TIMEOUT_MS = 3_000;

/** etcd's error for a token that it has dropped, as it does on restart and after a few minutes without use. */
export const TOKEN_FORGOTTEN = 'etcdserver: invalid auth token';
/** etcd's error for a JWT issued before the latest change to any user or role. */
export const TOKEN_OUTDATED = 'etcdserver: revision of auth store is old';

/** The login and TLS options of etcd3. Rejects with CONFIG_INVALID when a PEM file is unusable. */
export async function credentialsOf(
  { username, password = '', caFile, certFile, keyFile }: EtcdDriverConfig,
  clock: Clock,
): Promise<Pick<IOptions, 'auth' | 'credentials'>> {
  const callOptions = (): { deadline: number } => ({ deadline: clock.wallMs() + LOGIN_TIMEOUT_MS });
  const login = username === undefined ? {} : { auth: { username, password, callOptions } };
  if (caFile === undefined) return login;
  try {
    const { ca = '', cert, key } = readDeviceTls(certFile && keyFile ? { caFile, certFile, keyFile } : { caFile });
    const client = cert && key && { certChain: Buffer.from(cert), privateKey: Buffer.from(key) };
    return { ...login, credentials: { rootCertificate: Buffer.from(ca), ...client } };
  } catch (cause) {
    throw new LatticeError('CONFIG_INVALID', `agreement: ${messageOf(cause)}`, { cause });
  }
}

type Connector = { connectionOptions?: { servername?: string } };

/** grpc-js sends an IP address as the TLS server name, which Node.js refuses. The certificate is still checked against the address. */
export function omitAddressAsServerName(client: Etcd3): void {
  // All hosts and the login share this object.
  const credentials: { _createSecureConnector(...args: unknown[]): Connector } =
    client['pool']['hosts'][0].channelCredentials;
  const create = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...args) => {
    const connector = create(...args);
    if (isIP(connector.connectionOptions?.servername ?? '')) delete connector.connectionOptions?.servername;
    return connector;
  };
}

type Callback = (error: Error | null, response?: unknown) => void;

/** A gRPC `callInvocationTransformer`. etcd3 logs in again only for an invalid token, so an outdated token is reported as invalid. */
export function renewOutdatedTokens<Call extends { callback?: Callback }>(call: Call): Call {
  const { callback } = call;
  if (callback === undefined) return call;
  const translate: Callback = (error, response) => {
    if (error !== null) error.message = error.message.replace(TOKEN_OUTDATED, TOKEN_FORGOTTEN);
    callback(error, response);
  };
  return { ...call, callback: translate };
}
