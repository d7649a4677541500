import { hash } from 'node:crypto';
import type { Clock } from '../../../core/time/index.ts';
import type { Connection } from './connection.ts';

/** The older half is forgotten at the limit, and all are forgotten this long after the last refusal. */
const MEMORY = { messagesMax: 100_000, ms: 3_600_000 };
/** Most libraries number their packets from 1 after each start, so a new message can equal an earlier one. */
export const FIRST_IDS = 16;

export interface Sent {
  topic: string;
  payload: Buffer;
  messageId?: number | undefined;
  dup?: boolean;
}

/**
 * Remembers when refused QoS 1 and 2 readings first arrived. Dated on its second arrival, an old reading would pass for the present
 * state. The DUP flag is not enough to recognize it, since MQTT.js does not set it; that library starts at a random packet id.
 */
export class Resends {
  readonly #clock: Clock;
  readonly #arrivedMs = new Map<number, number>();
  readonly #resending = new WeakSet<Connection>();
  #refusedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get areExpected(): boolean {
    if (this.#arrivedMs.size > 0 && this.#clock.monotonicMs() - this.#refusedMs > MEMORY.ms) this.#arrivedMs.clear();
    return this.#arrivedMs.size > 0;
  }

  noteRefused(connection: Connection, sent: Sent): void {
    const isResent = this.ageMsOf(connection, sent) !== undefined;
    this.#refusedMs = this.#clock.monotonicMs();
    // Its packet ids wrap around in a long fault, and must not match its own earlier messages.
    if (!isResent) connection.mayResend = false;
    if (!isResent && this.#arrivedMs.set(keyOf(connection, sent), this.#refusedMs).size > MEMORY.messagesMax)
      for (const key of [...this.#arrivedMs.keys()].slice(0, MEMORY.messagesMax / 2)) this.#arrivedMs.delete(key);
  }

  /** Undefined for a new message. */
  ageMsOf(connection: Connection, sent: Sent): number | undefined {
    if (sent.messageId === undefined || !(connection.mayResend || sent.dup)) return undefined;
    const isCandidate = this.areExpected && (sent.dup || sent.messageId > FIRST_IDS || this.#resending.has(connection));
    const arrivedMs = isCandidate ? this.#arrivedMs.get(keyOf(connection, sent)) : undefined;
    // A client resends before it sends anything new [MQTT-4.6.0-1], but its oldest messages may have been forgotten.
    if (arrivedMs !== undefined) this.#resending.add(connection);
    else if (!isCandidate || this.#resending.has(connection)) connection.mayResend = false;
    return arrivedMs === undefined ? undefined : Math.round(this.#clock.monotonicMs() - arrivedMs);
  }
}

function keyOf({ identity }: Connection, { topic, payload, messageId }: Sent): number {
  const content = Buffer.concat([Buffer.from(`${identity?.username}\0${topic}\0${messageId}\0`), payload]);
  return hash('sha256', content, 'buffer').readUIntBE(0, 6);
}
