import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { MeshStatus } from '../../offline/status/status.ts';

/** A backlog counts as stalled if it does not shrink for this long. It must exceed the interval between a site's batches to its hub. */
export const STALL_MS = 90_000;
export const POLL_MS = 250;
const UNKNOWN = Number.POSITIVE_INFINITY;

const sum = (numbers: number[]): number => numbers.reduce((total, each) => total + each, 0);

/**
 * The backlogs that must be empty before `serve` takes over a `lattice up` folder, keeping only its first broker and gateway. The order
 * matters: emptying one backlog may add to a later one.
 */
const BACKLOGS: Record<string, (mesh: MeshStatus) => number[]> = {
  // Uses the first gateway's delivery counts, because only that gateway survives the takeover.
  'readings are still queued': ({ brokers, gateways }) =>
    brokers.map(({ id, bridges }, at) => {
      const journal = gateways[0]?.delivery?.origins.find(({ broker, state }) => broker === id && state === 'up');
      // Do not wait for the first broker if bridges or polling keep adding readings to its queue. Its journal survives the takeover.
      const isFed = at === 0 && (bridges.length > 0 || gateways.some(({ polling }) => polling));
      return journal === undefined ? UNKNOWN : isFed ? 0 : journal.counts.queued;
    }),
  'a store lacks buffered readings': ({ gateways }) =>
    gateways.slice(1).flatMap(({ buffer, stores = [] }) => [buffer.readings, ...stores.map(({ behind }) => behind)]),
  'the hub lacks buffered readings': ({ gateways }) =>
    gateways.slice(1).map(({ uplink }) => uplink?.readings['backlog'] ?? 0),
  'alerts are not saved yet': ({ gateways }) => gateways.map(({ alerts }) => alerts?.unsent ?? 0),
  'broker-1 lacks messages of another broker': ({ brokers }) =>
    brokers
      .slice(1)
      .map(({ links }) => links.find(({ peer, state }) => peer === 'broker-1' && state === 'up'))
      .map((link) => link?.backlogMessages ?? UNKNOWN),
  'gateway-1 lacks changes to the shared state': ({ gateways }) =>
    gateways.slice(1).map(({ state }) => state?.peers.find(({ name }) => name === 'gateway-1')?.lag ?? UNKNOWN),
  'gateway-1 lacks changes to the KV store': ({ gateways }) => {
    const own = gateways[0]?.agreement;
    if (own?.driver !== 'raft') return [];
    const leader = gateways.find(({ agreement }) => agreement.role === 'leader')?.agreement;
    const end = Math.max(leader?.commit ?? UNKNOWN, ...(leader?.members ?? []).map(({ match = 0 }) => match));
    return [Math.max(0, end - (own.applied ?? 0))];
  },
};

/** Waits until all BACKLOGS are empty. If one stops shrinking for STALL_MS, returns a description of the problem. */
export async function awaitDrained(poll: () => Promise<MeshStatus>, clock: Clock): Promise<string | undefined> {
  let mesh = await poll();
  for (const [obstacle, backlogOf] of Object.entries(BACKLOGS)) {
    for (let least = UNKNOWN, sinceMs = clock.monotonicMs(); ; mesh = await poll()) {
      const [down] = [...mesh.brokersDown, ...mesh.gatewaysDown];
      const backlog = down ? UNKNOWN : sum(backlogOf(mesh));
      if (backlog === 0) break;
      if (backlog < least) [least, sinceMs] = [backlog, clock.monotonicMs()];
      if (clock.monotonicMs() - sinceMs > STALL_MS) return down ? `${down.id} is down (${down.reason})` : obstacle;
      await delay(clock, POLL_MS);
    }
  }
  return undefined;
}
