import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, repeat } from '../../../core/base/time/index.ts';
import { formatAddress, parseAddress } from '../../../core/net/host-port.ts';
import type { MembershipConfig } from './config.ts';
import { Membership } from './service.ts';
import type { Connections } from './types.ts';

interface Agreed {
  readonly transport: Connections;
  /** Where the others reach this gateway. */
  readonly listen: { host: string; port: number };
  onMembers(listener: (names: string[]) => void): () => void;
  status(): Promise<{ members: readonly { name: string; address?: string | undefined }[] }>;
}

export interface OpenMembershipOptions {
  config: MembershipConfig;
  own: { site: string; name: string };
  siteKey: string;
  agreement: Agreed;
  clock: Clock;
  random: Random;
  log: Logger;
}

const POLL_INTERVAL_MS = 5_000;

/** Starts failure detection for the cluster's members. `stop` notifies the peers. */
export async function openMembership(options: OpenMembershipOptions): Promise<Membership> {
  const { agreement, clock, random, ...rest } = options;
  const membership = new Membership({
    ...rest,
    clock,
    random: random.fork('membership'),
    host: agreement.listen.host,
    address: formatAddress(agreement.listen),
    connections: agreement.transport,
    follow: (tell) => follow(agreement, clock, tell),
  });
  await membership.start();
  return membership;
}

/**
 * Passes the cluster's member names to `tell` at once, and again with their hosts once those are known. The hosts are refreshed
 * periodically, and whenever the members change or a peer connects.
 */
function follow(agreement: Agreed, clock: Clock, tell: Parameters<Follow>[0]): () => void {
  let names: string[] = [];
  let hosts = new Map<string, string>();
  const look = async (): Promise<void> => {
    const status = await agreement.status().catch(() => undefined);
    if (status === undefined || isStopped) return;
    const known = status.members.flatMap(({ name, address }): [string, string][] =>
      address === undefined ? [] : [[name, parseAddress(address).host]],
    );
    hosts = new Map(known);
    tell(names.map((name) => ({ name, host: hosts.get(name) })));
  };
  let isStopped = false;
  const stopListening = agreement.onMembers((agreed) => {
    names = agreed;
    tell(names.map((name) => ({ name, host: hosts.get(name) })));
    void look();
  });
  const stopWatching = agreement.transport.onPeerUp(() => void look());
  const looking = repeat(clock, POLL_INTERVAL_MS, look);
  return () => {
    isStopped = true;
    looking.cancel();
    stopListening();
    stopWatching();
  };
}

type Follow = NonNullable<ConstructorParameters<typeof Membership>[0]['follow']>;
