import { systemClock } from '../../core/base/time/index.ts';
import { GatewaysCaller } from '../../core/coordination/http/caller.ts';
import { HttpCoordinator } from '../../core/coordination/http/coordinator.ts';
import { SharedStateClient } from '../../core/coordination/http/shared-state.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import { type KeyValueStore, kvOf } from './kv.ts';
import type { Link } from './link.ts';
import { type Locks, locksOf } from './locks.ts';
import { type SharedState, stateOf } from './state.ts';

const DEPS = { clock: systemClock, random: { next: Math.random } };
/** A time request that took longer, as one that opened a connection, is tried again. */
const ROUND_TRIP_MS_GOOD = 10;
const TIME_REQUESTS_MAX = 3;

/** Mesh time is within `ms` ± `uncertaintyMs`. */
export interface MeshTime {
  /** Unix time in milliseconds, with a fraction. */
  ms: number;
  /** The gateway's uncertainty plus half the round trip. Infinity while the gateway is not synchronized. */
  uncertaintyMs: number;
  /** `absolute`: the bound is against UTC. `relative`: only against the site's other clocks. */
  kind: 'none' | 'relative' | 'absolute';
}

/** The mesh's own tools. Changes need an operator, or an account that was granted a prefix of the name. */
export interface Tools extends Locks {
  /** A linearizable KV store. It needs a majority of the gateways. */
  kv: KeyValueStore;
  /** Maps, sets and counters that stay writable in a partition. */
  state: SharedState;
  /** Asks a gateway for the time that the site's nodes and devices share. */
  time(options?: { signal?: AbortSignal | undefined }): Promise<MeshTime>;
}

export function toolsOf(link: Link): Tools {
  const target = { ...link.account, gateways: link.account.gateways.map(({ http }) => http) };
  // A caller queues its changes and fails over as a whole, so each tool has its own. Otherwise a burst of writes would delay a lock's
  // renewal, and calls that wait for a quorum would block the shared state, or move it to the other side of a partition.
  const newCaller = (): GatewaysCaller => {
    const caller = new GatewaysCaller(target, DEPS);
    link.signal.addEventListener('abort', () => caller.close());
    return caller;
  };
  return {
    kv: kvOf(link, new HttpCoordinator(newCaller()), DEPS),
    ...locksOf(link, new HttpCoordinator(newCaller()), DEPS),
    state: stateOf(link, new SharedStateClient(newCaller())),
    time: ({ signal } = {}) => meshTime(link, signal),
  };
}

/** Cristian's algorithm: the gateway read its clock at some point of the round trip. */
async function meshTime(link: Link, signal: AbortSignal | undefined): Promise<MeshTime> {
  for (let requests = 1; ; requests++) {
    const sentMs = systemClock.monotonicMs();
    const { ms, uncertaintyMs = Infinity, kind } = await link.call(GATEWAY.now, { ...(signal && { signal }) });
    const halfMs = (systemClock.monotonicMs() - sentMs) / 2;
    if (2 * halfMs <= ROUND_TRIP_MS_GOOD || requests === TIME_REQUESTS_MAX)
      return { ms: ms + halfMs, uncertaintyMs: uncertaintyMs + halfMs, kind };
  }
}
