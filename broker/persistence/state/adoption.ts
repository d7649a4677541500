import type { Deque } from './deque.ts';
import { type Delivery, identityOf } from './message.ts';

interface Place {
  /** The publishing broker and its incarnation; empty for this broker. */
  source: string;
  sequence: number;
}

/** The `order` of migrated deliveries, which precede local ones. */
export const ADOPTED = -1;
/** Parses a deduplication id (see identityOf). Retained messages sent for a subscription have no sequence and do not match. */
const IDENTITY = /^(?:=|([^/]+\/[^/]+)\/)(\d+)(?:(~)|$)/;

/**
 * Inserts migrated deliveries after earlier migrated ones and before local ones, while preserving each publishing broker's order.
 * A session may arrive in parts from several brokers, and overlap with messages arriving over links.
 */
export function adoptInto(queue: Deque<Delivery>, incoming: readonly Delivery[]): void {
  const end = queue.countFront(({ order }) => order === ADOPTED);
  const least = leastArrived(queue, end, incoming);
  const isLate = (delivery: Delivery): boolean => {
    const place = placeOf(delivery);
    return place !== undefined && place.sequence > (least.get(place.source) ?? Number.POSITIVE_INFINITY);
  };
  const late = incoming.filter(isLate);
  const early = late.length === 0 ? incoming : incoming.filter((delivery) => !isLate(delivery));
  for (const delivery of early) delivery.order = ADOPTED;
  const start = startOfGreater(queue, end, early);
  queue.replace(start, end, merge(itemsOf(queue, start, end), early));
  if (late.length === 0) return;
  const arrivedAt = end + early.length;
  const arrived = merge(itemsOf(queue, arrivedAt, queue.size), late);
  const isNew = new Set(late);
  for (let at = 1; at < arrived.length; at++) {
    const delivery = arrived[at] as Delivery;
    // A migrated delivery inserted among local ones takes the `order` of the one before it, which always exists.
    if (isNew.has(delivery)) delivery.order = (arrived[at - 1] as Delivery).order;
  }
  queue.replace(arrivedAt, queue.size, arrived);
}

/** Inserts each new delivery before the first later one from its source, or else at the end. */
function merge(present: readonly Delivery[], incoming: readonly Delivery[]): Delivery[] {
  const bySource = new Map<string, { sequence: number; delivery: Delivery }[]>();
  for (const delivery of incoming) {
    const place = placeOf(delivery);
    if (place === undefined) continue;
    const ofSource = bySource.get(place.source);
    if (ofSource === undefined) bySource.set(place.source, [{ sequence: place.sequence, delivery }]);
    else ofSource.push({ sequence: place.sequence, delivery });
  }
  const merged = new Set<Delivery>();
  for (const delivery of present) {
    const place = placeOf(delivery);
    const ofSource = (place && bySource.get(place.source)) ?? [];
    while (ofSource[0] !== undefined && place !== undefined && ofSource[0].sequence < place.sequence) {
      merged.add((ofSource.shift() as { delivery: Delivery }).delivery);
    }
    merged.add(delivery);
  }
  for (const delivery of incoming) merged.add(delivery);
  return [...merged];
}

function itemsOf(queue: Deque<Delivery>, start: number, end: number): Delivery[] {
  return Array.from({ length: end - start }, (_, index) => queue.at(start + index) as Delivery);
}

/**
 * For each publishing broker in `incoming`, the lowest sequence queued here without migration: the first found, as they arrive in
 * order.
 */
function leastArrived(queue: Deque<Delivery>, from: number, incoming: readonly Delivery[]): Map<string, number> {
  const missing = new Set(incoming.flatMap((delivery) => placeOf(delivery)?.source ?? []));
  const least = new Map<string, number>();
  for (let at = from; at < queue.size && missing.size > 0; at++) {
    const place = placeOf(queue.at(at) as Delivery);
    if (place !== undefined && missing.delete(place.source)) least.set(place.source, place.sequence);
  }
  return least;
}

/** The index, at most `end`, from which queued deliveries may be newer than those in `incoming`. It is usually near `end`. */
function startOfGreater(queue: Deque<Delivery>, end: number, incoming: readonly Delivery[]): number {
  const firsts = new Map<string, number>();
  for (const delivery of incoming) {
    const place = placeOf(delivery);
    if (place !== undefined && !firsts.has(place.source)) firsts.set(place.source, place.sequence);
  }
  let start = end;
  for (let at = end - 1; at >= 0 && firsts.size > 0; at--) {
    const place = placeOf(queue.at(at) as Delivery);
    const first = place && firsts.get(place.source);
    if (place === undefined || first === undefined) continue;
    if (place.sequence < first) firsts.delete(place.source);
    else start = at;
  }
  return start;
}

/** The source and sequence (see sequenceOf) in a deduplication id. Undefined for a shared or a retained delivery. */
export function originOf(identity: string): Place | undefined {
  const [, source = '', digits, isShared] = IDENTITY.exec(identity) ?? [];
  return digits === undefined || isShared ? undefined : { source, sequence: Math.floor(Number(digits) / 2) };
}

function placeOf(delivery: Delivery): Place | undefined {
  const [, source = '', digits, isShared] = IDENTITY.exec(identityOf(delivery)) ?? [];
  if (digits === undefined) return undefined;
  // Double a shared delivery's sequence to make it comparable: ordinary delivery ids are twice the sequence (see deliveryIdOf).
  return { source, sequence: isShared === undefined ? Number(digits) : Number(digits) * 2 };
}
