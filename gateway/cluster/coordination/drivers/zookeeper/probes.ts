import { once } from 'node:events';
import { connect } from 'node:net';
import { LatticeError, messageOf } from '../../../../../core/base/errors/index.ts';
import { type Clock, waitAtMost } from '../../../../../core/base/time/index.ts';
import { parseAddress } from '../../../../../core/net/host-port.ts';
import type { ZooKeeperDriverConfig } from './config.ts';
import { isRefusal } from './wire.ts';
import { Znodes } from './znodes.ts';

const SRVR_TIMEOUT_MS = 2_000;

/** Tests that the site's root can be read or created, and leaves no new root. Rejects with COORDINATION_UNAVAILABLE or _REJECTED. */
export async function checkAccess(config: ZooKeeperDriverConfig, clock: Clock): Promise<void> {
  const reasons: string[] = [];
  for (const address of config.endpoints) {
    const znodes = new Znodes(address, config, clock);
    try {
      if (await znodes.createRoot()) await znodes.remove(['']);
      return;
    } catch (cause) {
      if (isRefusal(cause)) throw new LatticeError('COORDINATION_REJECTED', messageOf(cause), { cause });
      reasons.push(messageOf(cause));
    } finally {
      znodes.connection.close();
    }
  }
  throw new LatticeError('COORDINATION_UNAVAILABLE', reasons.join('; '));
}

/** Rejects unless the member serves a read, which it does only as part of a quorum. */
export async function ping(address: string, config: ZooKeeperDriverConfig, clock: Clock): Promise<void> {
  const znodes = new Znodes(address, config, clock);
  await znodes.read('ping').finally(() => znodes.connection.close());
}

/** The member that says it leads, by the `srvr` command, which an ensemble may disable. Never rejects. */
export function findLeader(endpoints: readonly string[], clock: Clock): Promise<string | undefined> {
  const ask = async (address: string): Promise<string> => {
    let text = '';
    const socket = connect(parseAddress(address)).on('data', (bytes) => (text = `${text}${bytes}`.slice(-4_096)));
    socket.write('srvr');
    await waitAtMost(clock, SRVR_TIMEOUT_MS, once(socket, 'end')).finally(() => socket.destroy());
    if (!/^Mode: (leader|standalone)$/m.test(text)) throw new Error(`${address} does not lead.`);
    return address;
  };
  return Promise.any(endpoints.map(ask)).catch(() => undefined);
}
