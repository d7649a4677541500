import { randomInt } from 'node:crypto';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { isPortFree, LOOPBACK } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../clients/eventually.ts';

/** Ports are chosen below the OS's ephemeral range, so that no outgoing connection takes a server's port while that server restarts. */
const PORTS = { min: 22_000, max: 32_000 };

/** The first of `count` ports that are free on loopback: `preferred`, or else a random one. */
export function freePorts(count = 40, preferred?: number): Promise<number> {
  const untried = [preferred];
  return eventually(async () => {
    const base = untried.pop() ?? randomInt(PORTS.min, PORTS.max);
    for (let port = base; port < base + count; port++)
      if (!(await isPortFree(LOOPBACK, port))) throw new LatticeError('PORT_TAKEN', `Port ${port} is in use.`);
    return base;
  }, 5_000);
}
