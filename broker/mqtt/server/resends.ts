import { hash } from 'node:crypto';
import { type Clock, HOUR_MS } from '../../../core/base/time/index.ts';
import type { Connection } from './connection.ts';

/**
 * Limits on the remembered arrival times of unacknowledged messages. Above `messagesMax`, the times are thinned out, leaving gaps of at
 * most `gapIdsMax` packet ids. All expire `ms` after the last disk fault.
 */
const MEMORY = { messagesMax: 100_000, gapIdsMax: 256, ms: HOUR_MS };
/**
 * Stop looking for resends on a connection once it has sent only new messages for this long. A client resends before it sends anything new
 * [MQTT-4.6.0-1].
 */
const UNKNOWN_MS = 10_000;
/** A wall clock jump larger than this counts as a clock correction, and shifts the remembered arrival times by the same amount. */
const STEP_MS = 5_000;
const PACKET_IDS = 65_535;
/**
 * A packet id up to this value suggests that the client has just started, since most libraries count from 1. A new message can then look
 * identical to one from before the restart.
 */
export const FIRST_IDS = 16;

export interface Sent {
  topic: string;
  payload: Buffer;
  messageId?: number | undefined;
  dup?: boolean;
}

interface Arrival {
  key: number;
  id: number;
  /** The receive time minus the wall clock's corrections until then. Adding `#stepsMs` converts it to the present clock. */
  atMs: number;
  /** The last connection that sent this message. If that connection sends it again without DUP, it is new: the packet ids have wrapped. */
  connection: number;
  /** The next remembered message from the connection on which this one first arrived. */
  next: Arrival | undefined;
  /** Whether messages between this one and `next` were forgotten to save memory. Their times are then interpolated. */
  hasGap: boolean;
}

/**
 * Remembers when unacknowledged QoS 1 and 2 readings first arrived, so that a resent reading keeps that time and is not mistaken for a
 * current one. Resends are recognized by looking the message up, since MQTT.js does not set the DUP flag.
 */
export class Resends {
  readonly #clock: Clock;
  readonly #onForgotten: (count: number) => void;
  readonly #arrivals = new Map<number, Arrival>();
  readonly #latest = new WeakMap<Connection, Arrival>();
  /** By session key: the message that the client last resent, if the arrival times after it were dropped and must be interpolated. */
  readonly #gaps = new Map<string, Arrival>();
  readonly #recognized = new WeakSet<Connection | Sent>();
  readonly #unknownSinceMs = new WeakMap<Connection, number>();
  #keptMs = 0;
  #wallOffsetMs = 0;
  #stepsMs = 0;

  constructor(clock: Clock, onForgotten: (count: number) => void) {
    this.#clock = clock;
    this.#onForgotten = onForgotten;
  }

  get areExpected(): boolean {
    if (this.#arrivals.size > 0 && this.#clock.monotonicMs() - this.#keptMs > MEMORY.ms) {
      this.#arrivals.clear();
      this.#gaps.clear();
    }
    return this.#arrivals.size > 0;
  }

  /** Postpones the expiry of the arrival times. Call it regularly while the disk fault lasts. */
  keep(): void {
    this.#keptMs = this.#clock.monotonicMs();
    this.#followClock();
  }

  /** Records when a message arrived, unless `firstReceivedMs` has recognized it as a resend. */
  noteUnacknowledged(connection: Connection, sent: Sent, receivedMs: number): void {
    this.keep();
    if (sent.messageId === undefined || this.#recognized.has(sent)) return;
    const [key, atMs] = [keyOf(connection, sent), receivedMs - this.#stepsMs];
    const arrival = { key, id: sent.messageId, atMs, connection: connection.number, next: undefined, hasGap: false };
    const previous = this.#latest.get(connection);
    if (previous !== undefined) previous.next = arrival;
    this.#latest.set(connection, arrival);
    const replaced = this.#arrivals.get(key);
    if (replaced !== undefined) this.#forget(replaced);
    if (this.#arrivals.set(key, arrival).size > MEMORY.messagesMax) this.#thin();
  }

  /** When a resent message first arrived; undefined for a new message. Call it once for each packet. */
  firstReceivedMs(connection: Connection, sent: Sent): number | undefined {
    const { messageId, dup } = sent;
    if (messageId === undefined || !(connection.mayResend || dup)) return undefined;
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = this.#unknownSinceMs.get(connection) ?? nowMs;
    const hasRestarted = messageId <= FIRST_IDS && !this.#recognized.has(connection);
    connection.mayResend = this.areExpected && (dup || (!hasRestarted && nowMs - sinceMs < UNKNOWN_MS));
    const atMs = connection.mayResend ? this.#find(connection, sent, messageId) : undefined;
    if (atMs === undefined) {
      this.#unknownSinceMs.set(connection, sinceMs);
      return undefined;
    }
    this.#unknownSinceMs.delete(connection);
    this.#recognized.add(connection).add(sent);
    this.#followClock();
    return atMs + this.#stepsMs;
  }

  /** Looks up a message's first arrival time. If `#thin` dropped it, the time is interpolated by packet id. */
  #find(connection: Connection, sent: Sent, id: number): number | undefined {
    const { client, number } = connection;
    const known = this.#arrivals.get(keyOf(connection, sent));
    if (known !== undefined && (sent.dup || known.connection !== number)) {
      known.connection = number;
      this.#gaps.delete(client.id);
      if (known.hasGap && this.#gaps.size < MEMORY.messagesMax) this.#gaps.set(client.id, known);
      return known.atMs;
    }
    const from = this.#gaps.get(client.id);
    if (from?.next === undefined) return undefined;
    const share = idsBetween(from.id, id) / idsBetween(from.id, from.next.id);
    return share > 0 && share < 1 ? from.atMs + Math.round(share * (from.next.atMs - from.atMs)) : undefined;
  }

  /** Shrinks `#arrivals` to 75% of its limit. It drops every second arrival of each connection, and then, if needed, the oldest ones. */
  #thin(): void {
    const [arrivals, before, target] = [this.#arrivals, this.#arrivals.size, MEMORY.messagesMax * 0.75];
    for (const each of arrivals.values()) {
      const { next } = each;
      if (arrivals.size <= target || !next?.next || idsBetween(each.id, next.next.id) > MEMORY.gapIdsMax) continue;
      [each.next, each.hasGap] = [next.next, true];
      this.#forget(next);
    }
    for (const each of arrivals.values()) if (arrivals.size > target) this.#forget(each);
    this.#onForgotten(before - arrivals.size);
  }

  /** Also clears the arrival's `next`, or a remaining reference to it would keep all later arrivals in memory. */
  #forget(arrival: Arrival): void {
    this.#arrivals.delete(arrival.key);
    arrival.next = undefined;
  }

  #followClock(): void {
    const offsetMs = Math.round(this.#clock.wallMs() - this.#clock.monotonicMs());
    if (Math.abs(offsetMs - this.#wallOffsetMs) > STEP_MS) this.#stepsMs += offsetMs - this.#wallOffsetMs;
    this.#wallOffsetMs = offsetMs;
  }
}

function idsBetween(from: number, to: number): number {
  return (to - from + PACKET_IDS) % PACKET_IDS;
}

function keyOf({ identity }: Connection, { topic, payload, messageId }: Sent): number {
  const content = Buffer.concat([Buffer.from(`${identity?.username}\0${topic}\0${messageId}\0`), payload]);
  return hash('sha256', content, 'buffer').readUIntBE(0, 6);
}
