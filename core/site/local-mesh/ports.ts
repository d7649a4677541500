import { createServer } from 'node:net';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { type MeshLayout, networkOf, portsOf } from './layout.ts';
import { LOOPBACK } from './network.ts';

/**
 * Checks all ports before anything starts, and reports every failure. Throws PORT_TAKEN, or PORT_UNUSABLE if none failed for
 * being in use.
 */
export async function checkPorts(layout: MeshLayout, ports = portsOf(layout)): Promise<void> {
  const faults: { error: unknown; host: string; port: string }[] = [];
  for (const { port, purpose, isInternal } of ports) {
    const host = isInternal ? LOOPBACK : networkOf(layout).bindAddress;
    const error = await listenFault(host, port);
    if (error !== undefined) faults.push({ error, host, port: `${port} (${purpose})` });
  }
  if (faults.length === 0) return;
  const taken = faults.filter(({ error }) => errnoOf(error) === 'EADDRINUSE');
  const parts = [...Map.groupBy(taken, ({ host }) => host)].map(
    ([host, ports]) => `${portsText(ports)} on ${host} in use by another program.`,
  );
  for (const fault of faults) {
    if (!taken.includes(fault)) parts.push(`${portsText([fault])} on ${fault.host}: ${faultText(fault.error)}.`);
  }
  throw new LatticeError(taken.length > 0 ? 'PORT_TAKEN' : 'PORT_UNUSABLE', parts.join(' '));
}

export async function isPortFree(host: string, port: number): Promise<boolean> {
  return (await listenFault(host, port)) === undefined;
}

export function faultText(error: unknown): string {
  return errnoOf(error) === 'EACCES' ? 'permission denied (EACCES)' : messageOf(error);
}

function portsText(faults: readonly { port: string }[]): string {
  return `${faults.length === 1 ? 'Port' : 'Ports'} ${faults.map(({ port }) => port).join(', ')}`;
}

function listenFault(host: string, port: number): Promise<Error | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', resolve);
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(undefined)));
  });
}
