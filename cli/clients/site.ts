import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { type ErrorCode, LatticeError } from '../../core/base/errors/index.ts';
import { systemRandom } from '../../core/base/random/index.ts';
import { systemClock } from '../../core/base/time/index.ts';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { GatewaysCaller, type HttpTarget } from '../../core/coordination/http/caller.ts';
import { HttpCoordinator } from '../../core/coordination/http/coordinator.ts';
import { urlForLogin } from '../../core/net/http/plaintext.ts';
import { hostOf, isLoopback, isTlsUrl, remoteTlsUrl } from '../../core/net/index.ts';
import { trustCa } from '../../core/net/tls/index.ts';
import { hasCertificates, loadEndpoints } from '../../core/site/local-mesh/index.ts';

/** The options that `meshOptions` adds to a command. */
export interface MeshOptions {
  data: string;
  json: boolean;
}

/** Selects the gateways of a data folder, or explicit addresses. Credentials come from the environment or the folder. */
export interface SiteOptions extends MeshOptions {
  gateway?: string[] | undefined;
}

export interface Site {
  target: HttpTarget;
  caller: GatewaysCaller;
  coordinator: HttpCoordinator;
  /** The author name for audit entries. */
  operator: string;
  dataDir: string;
}

export const DEPS = { clock: systemClock, random: systemRandom() };

/** `login` replaces the saved one, but not the author's name. Nothing is sent before the first call. Throws UNREACHABLE when no mesh has run in the folder. */
export function openSite({ data, gateway }: SiteOptions, login?: Pick<HttpTarget, 'username' | 'password'>): Site {
  const dataDir = resolve(data);
  const wrong = gateway?.find((url) => !/^https?:/.test(url) || !URL.canParse(url));
  if (wrong !== undefined)
    throw new LatticeError('USAGE', `${wrong} is not a gateway URL such as http://127.0.0.1:8085.`);
  const { LATTICE_USERNAME: username, LATTICE_PASSWORD: password } = process.env;
  const target =
    gateway !== undefined && username !== undefined && password !== undefined
      ? { gateways: gateway.map((url) => gatewayUrl(url, dataDir, username)), username, password }
      : targetIn(dataDir, gateway);
  const caller = new GatewaysCaller({ ...target, ...login }, DEPS);
  return { target, caller, coordinator: new HttpCoordinator(caller), operator: target.username, dataDir };
}

/** A gateway of the saved site is reached over TLS by every user, since a command does not know the user's role. */
function gatewayUrl(url: string, dataDir: string, username: string): string {
  if (isLoopback(hostOf(url))) return url;
  const site = existsSync(join(dataDir, 'mesh.json')) ? loadEndpoints(dataDir, { allowsCopy: true }) : undefined;
  const hosts = [site?.floatingAddress, ...(site?.gateways.map(({ http }) => hostOf(http)) ?? [])];
  if (!hasCertificates(site) || !hosts.includes(hostOf(url))) return urlForLogin(url, { username });
  trustCa(site?.ca ?? '');
  return remoteTlsUrl(url);
}

function targetIn(dataDir: string, gateway: string[] | undefined): HttpTarget {
  const site = loadEndpoints(dataDir);
  const { gateways, username, password } = site;
  const given = hasCertificates(site) ? gateway?.map(remoteTlsUrl) : gateway;
  if (given?.some(isTlsUrl)) trustCa(site.ca ?? '');
  return { gateways: given ?? gateways.map(({ http }) => http), username, password };
}

/** In a data folder, holds one file for each operation that was carried out while the gateways had no quorum. */
export const PENDING_AUDIT_DIRECTORY = 'audit-pending';

/** Errors that mean that no gateway, or no quorum, responded. */
export const UNAVAILABLE: ReadonlySet<ErrorCode> = new Set([
  'UNREACHABLE',
  'COORDINATION_UNAVAILABLE',
  'COORDINATION_TIMEOUT',
]);

/** Gives up soon, so that a revocation does not wait for a gateway that hangs. */
export function responds(gateway: string): Promise<boolean> {
  return gatewayRequest(`${gateway}/health`, { timeoutMs: 3_000 }).then(
    (response) => response.arrayBuffer().then(() => true),
    () => false,
  );
}

/** Aborts on SIGINT, SIGTERM or a stdout error, so that a command can exit cleanly. */
export function shutdownSignal(): AbortSignal {
  const told = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) io().once(signal, () => told.abort());
  io().stdout.on('error', () => told.abort());
  return told.signal;
}

export function printJson(value: unknown): void {
  io().stdout.write(`${JSON.stringify(value)}\n`);
}
