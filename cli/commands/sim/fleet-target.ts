import { resolve } from 'node:path';
import { LatticeError } from '../../../core/errors/index.ts';
import { loadEndpoints, readSecrets } from '../../../core/local-mesh/index.ts';
import { hostPort } from '../../../core/net/index.ts';
import { isContext } from '../../clients/contexts.ts';
import { meshOf } from '../../clients/mqtt.ts';
import { siteKeysOf } from '../../clients/site-keys.ts';

/** Where a fleet connects to, and as whom: with the site's key each device has an account of its own. */
export interface FleetTarget {
  brokers: string[];
  site?: string;
  siteKey?: string;
  /** The operator's, so it is given only for the mesh's own brokers. */
  dialectLogin?: { username: string; password: string };
  username?: string;
  password?: string;
  releaseKey?: string | undefined;
}

/** Brokers given outright win over those of the mesh in the data folder. Throws UNREACHABLE when there is neither. */
export async function fleetTarget(options: {
  data: string;
  broker?: string[];
  username?: string;
  site?: string;
}): Promise<FleetTarget> {
  const dataDir = resolve(options.data);
  if (
    isContext(dataDir) &&
    options.username === undefined &&
    (options.broker ?? []).every((url) => meshOf(url, dataDir))
  ) {
    // Without the site key, the devices share the user's account.
    const { username, password } = loadEndpoints(dataDir);
    // Only simulated updates need it, so a fleet also runs while the gateways are down.
    const keys = await siteKeysOf(dataDir)
      .publicKeys()
      .catch(() => undefined);
    return { ...(await fleetTarget({ ...options, username })), username, password, releaseKey: keys?.artifacts };
  }
  const siteKey = options.username === undefined ? readSecrets(dataDir)?.siteKey : undefined;
  if (options.broker !== undefined) {
    const [mesh, ...others] = options.broker.map((url) => meshOf(url, dataDir));
    const dialectLogin = mesh && others.every(Boolean) && { username: mesh.username, password: mesh.password };
    return { brokers: options.broker, ...(siteKey && { siteKey }), ...(dialectLogin && { dialectLogin }) };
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
