import { execFile } from 'node:child_process';
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { promisify } from 'node:util';
import { isLoopback } from '../core/net/index.ts';
import type { Endpoints } from '../core/site/local-mesh/index.ts';

/** DHCP clients give an address the lease's lifetime, which Linux shows as `dynamic`. Undefined for a static one, or without `ip`. */
export async function dhcpLeaseOf(address: string): Promise<Endpoints['dhcp']> {
  if (!isIPv4(address) || isLoopback(address)) return undefined;
  try {
    const options = { env: { PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }, timeout: 5_000 };
    const { stdout } = await promisify(execFile)('ip', ['-o', '-4', 'address', 'show', 'to', address], options);
    const all = Object.values(networkInterfaces()).flat();
    const mac = all.find((each) => each?.address === address)?.mac;
    return mac && stdout.includes(' dynamic ') ? { address, mac } : undefined;
  } catch {
    return undefined;
  }
}
