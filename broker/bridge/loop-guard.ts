import { createHash } from 'node:crypto';

// Loop detection for MQTT 3.1.1, where messages cannot carry their path. It compares only topic and payload.

const ENTRIES_MAX = 10_000;
const ECHO_MS_MAX = 60_000;
/** A message is looping if it passes this often in each direction within the window (if retained: outbound alone). */
export const LOOP_PASSES = 8;
/** Outbound limit for a message that arrived over a link and cannot carry its path. */
export const FLOOD_PASSES = 100;
export const LOOP_WINDOW_MS = 10_000;

/** Remembers messages sent to a broker that echoes them, so that the echoes can be recognized. */
export class EchoMemory {
  readonly #sent = new Map<string, { count: number; sinceMs: number }>();

  sent(topic: string, payload: Uint8Array | string, nowMs: number): void {
    const key = contentKey(topic, payload);
    const count = (this.#sent.get(key)?.count ?? 0) + 1;
    this.#sent.delete(key);
    if (this.#sent.size >= ENTRIES_MAX) forgetOldest(this.#sent);
    this.#sent.set(key, { count, sinceMs: nowMs });
  }

  /** Whether a received message is the echo of a sent one. Each sent message matches at most one echo. */
  isEcho(topic: string, payload: Uint8Array | string, nowMs: number): boolean {
    const key = contentKey(topic, payload);
    const entry = this.#sent.get(key);
    if (entry === undefined) return false;
    entry.count -= 1;
    if (entry.count === 0) this.#sent.delete(key);
    return nowMs - entry.sinceMs <= ECHO_MS_MAX;
  }
}

export interface Leaving {
  topic: string;
  payload: Uint8Array | string;
  retain: boolean;
  /** True if the message was published here or lists the brokers it has passed, which exempts it from the FLOOD_PASSES limit. */
  mayFlood: boolean;
}

interface Passes {
  in: number;
  out: number;
  sinceMs: number;
}

/**
 * Last resort for loops that neither end can see, such as two mesh brokers bridged to the same MQTT 3.1.1 broker. Stops a message
 * that repeatedly goes both out and in. If it leaves at one mesh broker and enters at another, each sees only one direction, so
 * repeated outbound messages are stopped too: after LOOP_PASSES if retained, otherwise after FLOOD_PASSES.
 */
export class LoopBreaker {
  readonly #passes = new Map<string, Passes>();
  /** The last outbound retained message of each topic. */
  readonly #retained = new Map<string, Passes>();

  cameIn(topic: string, payload: Uint8Array | string, nowMs: number): void {
    this.#at(topic, payload, nowMs).in += 1;
  }

  /** Call for every outbound message. */
  mayLeave({ topic, payload, retain, mayFlood }: Leaving, nowMs: number): boolean {
    const passes = this.#at(topic, payload, nowMs);
    // Count a retained message as repeated only if it equals the topic's previous one, so that a toggling value is not a loop.
    const isSame = retain && this.#retained.get(topic) === passes;
    if (retain) this.#noteRetained(topic, passes);
    const isLoop = passes.out >= LOOP_PASSES && (isSame || passes.in >= LOOP_PASSES);
    if (!isLoop && ((mayFlood && !retain) || passes.out < FLOOD_PASSES)) {
      passes.out += 1;
      return true;
    }
    // Extend the window while the message keeps arriving.
    passes.sinceMs = nowMs;
    return false;
  }

  #noteRetained(topic: string, passes: Passes): void {
    this.#retained.delete(topic);
    if (this.#retained.size >= ENTRIES_MAX) forgetOldest(this.#retained);
    this.#retained.set(topic, passes);
  }

  #at(topic: string, payload: Uint8Array | string, nowMs: number): Passes {
    const key = contentKey(topic, payload);
    const known = this.#passes.get(key);
    const passes =
      known !== undefined && nowMs - known.sinceMs <= LOOP_WINDOW_MS ? known : { in: 0, out: 0, sinceMs: nowMs };
    this.#passes.delete(key);
    if (this.#passes.size >= ENTRIES_MAX) forgetOldest(this.#passes);
    this.#passes.set(key, passes);
    return passes;
  }
}

function contentKey(topic: string, payload: Uint8Array | string): string {
  return createHash('sha1').update(topic).update('\0').update(payload).digest('base64');
}

function forgetOldest(entries: Map<string, unknown>): void {
  const [oldest] = entries.keys();
  if (oldest !== undefined) entries.delete(oldest);
}
