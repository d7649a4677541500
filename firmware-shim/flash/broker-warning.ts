import { isIP, isIPv4 } from 'node:net';
import { hostOf, isLoopback, isTlsUrl, isWildcard, portOf } from '../../core/net/index.ts';
import type { Endpoints, Machine } from '../../core/site/local-mesh/index.ts';

/** Why a device would not reach the mesh at this broker URL; undefined if no reason is known. Opens no connection. */
export async function brokerWarning(
  url: string,
  mesh: Pick<Endpoints, 'brokers' | 'advertise' | 'floatingAddress' | 'ca'> | undefined,
  machine: Machine,
): Promise<string | undefined> {
  const host = hostOf(url);
  if (isLoopback(host) || isWildcard(host)) {
    return `on the device, ${url} is the device itself. Start the site with --listen 0.0.0.0, and use the address that it prints.`;
  }
  if (mesh === undefined) return undefined;
  const warning = (reason: string): string => `the mesh does not listen at ${url}: ${reason}.`;
  const open = mesh.brokers
    .map((broker) => ({ ...broker, listen: broker.listen ?? broker.host }))
    .filter(({ listen }) => !isLoopback(listen));
  if (open.length === 0) return warning('it listens on loopback only. Restart it with --listen 0.0.0.0');

  const isTls = isTlsUrl(url);
  if (isTls && mesh.ca === undefined) return warning('it has no TLS certificate');
  const broker = open.find(({ port, tlsPort, wsPort }) =>
    (url.startsWith('ws') ? [wsPort] : isTls ? [port, tlsPort] : [port]).includes(portOf(url)),
  );
  if (broker === undefined) {
    return warning(`its ports are ${open.map((each) => `${each.port} (mqtt), ${each.wsPort} (ws)`).join(', ')}`);
  }
  if (host === mesh.advertise || host === mesh.floatingAddress) return undefined;

  const own = machine.interfaces().map(({ address }) => address);
  const served = own.filter((address) =>
    isWildcard(broker.listen) ? !isIPv4(broker.listen) || isIPv4(address) : address === broker.listen,
  );
  const addresses = isIP(host) === 0 ? await machine.resolve(host) : [host];
  if (addresses.some((address) => served.includes(address) || address === mesh.floatingAddress)) return undefined;
  const where = served.length > 0 ? `it listens on ${served.join(', ')}` : 'its network interface is down';
  return addresses.every(isLoopback)
    ? `cannot check that the mesh listens at ${url}: ${host} has no network address here; ${where}.`
    : warning(where);
}
