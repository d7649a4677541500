import { HlcClock, systemClock } from '../../core/base/time/index.ts';
import type { Consensus } from '../../gateway/cluster/bootstrap/index.ts';
import { MemoryCoordinator, MemoryStore } from './memory-coordinator.ts';

const unsubscribed = () => () => {};

/** A group of one that always leads, with its KV store in memory and no sockets. Its leases never expire. */
export function loneConsensus(name = 'gateway-1'): Consensus {
  const hlc = new HlcClock({ clock: systemClock, uncertaintyMs: () => 0 });
  const store = new MemoryStore(systemClock);
  // Its lease timer would run on through the worker's later tests.
  store.stop();
  const tell = (value: unknown) => (listener: (value: unknown) => void) => {
    listener(value);
    return () => {};
  };
  return {
    driver: 'raft',
    coordinator: new MemoryCoordinator(store),
    transport: {
      hlc,
      isUp: () => false,
      onFrame: unsubscribed,
      onStream: unsubscribed,
      onPeerUp: unsubscribed,
      onPeerDown: unsubscribed,
    },
    onMembers: tell([name]),
    onLeadership: tell(1),
  } as unknown as Consensus;
}
