import type { Part } from '../source.ts';

/*
 * Decides when a person gets a message. A group is one rule, one location and one recipient. A change waits only if its group has had a
 * message within COLLECT_MS, and another of its devices is in alarm. So a first alarm and an all-clear go at once. When one change is due,
 * all that the rule has waiting for the recipient go with it.
 *
 * The state is in memory. A new leader sends what is waiting at once, since the changes themselves are in the outbox.
 */

/** With the time to evaluate and deliver, a change arrives within a minute. */
export const COLLECT_MS = 45_000;
/** Locations that follow a message about others this closely are part of the same event, and share the next message. */
export const TOGETHER_MS = 5_000;

interface Sent {
  /** By location: when its last message was sent, while it has devices in alarm. */
  locations: Map<string, number>;
  last?: { atMs: number; locations: ReadonlyMap<string, unknown> };
  /** The events up to this sequence number no longer wait. */
  dueSequence: number;
}

/** A filter for the waiting parts, in their order. A change must not overtake an earlier one of the same device. */
export function sharesMessageWith({ kind }: Pick<Part, 'kind'>): (part: Pick<Part, 'kind' | 'devices'>) => boolean {
  const passed = new Set<string>();
  return (part) => {
    if (part.kind === kind && !part.devices.some((device) => passed.has(device))) return true;
    for (const device of part.devices) passed.add(device);
    return false;
  };
}

/** In each method, `route` identifies a rule and a recipient, and `nowMs` is monotonic. */
export class Groups {
  readonly #routes = new Map<string, Sent>();

  /** When a part is due at the latest. */
  dueMs(route: string, { locations }: Pick<Part, 'locations'>): number {
    const { locations: sent, last } = this.#routes.get(route) ?? {};
    let dueMs = Number.POSITIVE_INFINITY;
    for (const [location, { hasOthers }] of locations ?? []) {
      const sentMs = hasOthers ? sent?.get(location) : undefined;
      if (sentMs !== undefined) dueMs = Math.min(dueMs, sentMs + COLLECT_MS);
      else dueMs = Math.min(dueMs, !last || last.locations.has(location) ? -Infinity : last.atMs + TOGETHER_MS);
    }
    return locations?.size ? dueMs : Number.NEGATIVE_INFINITY;
  }

  /** Ends the wait of the events up to a sequence number. */
  release(route: string, sequence: number): void {
    this.#of(route).dueSequence = sequence;
  }

  isReleased(route: string, sequence: number): boolean {
    return sequence <= (this.#routes.get(route)?.dueSequence ?? 0);
  }

  noteSent(route: string, parts: readonly Pick<Part, 'locations'>[], nowMs: number): void {
    const [sent, locations] = [this.#of(route), new Map(parts.flatMap((part) => [...(part.locations ?? [])]))];
    for (const [location, { isFiring }] of locations)
      if (isFiring) sent.locations.set(location, nowMs);
      else sent.locations.delete(location);
    if (locations.size > 0) sent.last = { atMs: nowMs, locations };
  }

  /** Forgets the routes that can delay nothing any more. Call it while no event is queued. */
  prune(nowMs: number): void {
    for (const [route, sent] of this.#routes) {
      // A merge after a lost quorum renumbers the events.
      sent.dueSequence = 0;
      if (!sent.last || nowMs - sent.last.atMs >= COLLECT_MS) this.#routes.delete(route);
    }
  }

  #of(route: string): Sent {
    return this.#routes.getOrInsertComputed(route, () => ({ locations: new Map(), dueSequence: 0 }));
  }
}
