import { resolve } from 'node:path';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { TlsFiles } from '../../../core/base/files/index.ts';
import { urlForLogin } from '../../../core/net/http/plaintext.ts';
import { hostOf, hostPort, tlsUrl } from '../../../core/net/index.ts';
import { isContext } from '../../../core/site/local-mesh/contexts.ts';
import { loadEndpoints, readSecrets } from '../../../core/site/local-mesh/index.ts';
import { meshOf } from '../../clients/mqtt.ts';
import { siteKeysOf } from '../../clients/site-keys.ts';

/** A fleet's brokers and credentials. With the site key, each device has its own account. */
export interface FleetTarget {
  brokers: string[];
  site?: string;
  siteKey?: string;
  /** The operator's login, for devices that simulate third-party firmware. Set only for the mesh's own brokers. */
  dialectLogin?: { username: string; password: string };
  username?: string;
  password?: string;
  releaseKey?: string | undefined;
  /** The site CA, given only for the mesh's own brokers. */
  ca?: string | undefined;
  /** The brokers are those of the data folder's site. */
  isOwnSite?: boolean;
}

interface TargetOptions extends TlsFiles {
  data: string;
  broker?: string[];
  username?: string;
  site?: string;
  tls?: boolean;
}

/** Explicit brokers override those of the data folder. Throws UNREACHABLE if there are none. */
export async function fleetTarget(options: TargetOptions): Promise<FleetTarget> {
  const { data, tls, caFile, certFile } = options;
  const target = await brokersAndLogin(options);
  const [first, ...others] = target.brokers.map((url) => meshOf(url, data));
  const mesh = others.every(Boolean) ? first : undefined;
  // Some simulated devices log in as the operator, who needs TLS to another node. Any node may hold the floating address.
  const remoteHosts = [
    mesh?.floatingAddress,
    ...(mesh?.brokers.flatMap(({ host, usesTls }) => (usesTls ? host : [])) ?? []),
  ];
  const isRemote = target.brokers.some((url) => remoteHosts.includes(hostOf(url)));
  const isAutomatic = mesh?.ca !== undefined && (mesh.tlsRequired || isContext(data) || isRemote);
  const isTls = tls || isAutomatic || (caFile ?? certFile) !== undefined;
  return {
    ...target,
    brokers: isTls ? target.brokers.map(tlsUrl) : target.brokers.map((url) => urlForLogin(url, options)),
    ca: mesh?.ca,
    isOwnSite: mesh !== undefined,
  };
}

async function brokersAndLogin(options: TargetOptions): Promise<FleetTarget> {
  const dataDir = resolve(options.data);
  if (
    isContext(dataDir) &&
    options.username === undefined &&
    (options.broker ?? []).every((url) => meshOf(url, dataDir))
  ) {
    // Without the site key, the devices share the user's account.
    const { username, password } = loadEndpoints(dataDir);
    // Ignores a failure: only simulated updates need the public key, so a fleet also runs while the gateways are down.
    const keys = await siteKeysOf(dataDir)
      .publicKeys()
      .catch(() => undefined);
    return { ...(await brokersAndLogin({ ...options, username })), username, password, releaseKey: keys?.artifacts };
  }
  const siteKey = options.username === undefined ? readSecrets(dataDir)?.siteKey : undefined;
  if (options.broker !== undefined) {
    const [mesh, ...others] = options.broker.map((url) => meshOf(url, dataDir));
    const dialectLogin = mesh && others.every(Boolean) && { username: mesh.username, password: mesh.password };
    const site = options.site ?? mesh?.site ?? (siteKey && readSecrets(dataDir)?.site);
    return {
      brokers: options.broker,
      ...(site && { site }),
      ...(siteKey && { siteKey }),
      ...(dialectLogin && { dialectLogin }),
    };
  }
  if (siteKey === undefined && options.username === undefined) {
    throw new LatticeError('UNREACHABLE', `No mesh has run in ${dataDir}.`);
  }
  const endpoints = loadEndpoints(dataDir);
  return {
    brokers: endpoints.brokers.map(({ host, port }) => `mqtt://${hostPort(host, port)}`),
    site: options.site ?? endpoints.site,
    dialectLogin: { username: endpoints.username, password: endpoints.password },
    ...(siteKey === undefined ? {} : { siteKey }),
  };
}
