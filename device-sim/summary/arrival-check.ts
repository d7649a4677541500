import { identityOf, parseMeshTopic } from '../../core/protocol/index.ts';
import type { Counted } from './reading-counts.ts';

/** In-flight readings beyond this are not checked. */
const IN_FLIGHT_MAX = 1_000_000;

interface InFlight {
  counted: Counted;
  madeMs: number;
  /** The broker accepted the reading, so it must arrive. */
  isTaken: boolean;
  /** For emulated firmware: its entry in `#expected`. */
  message: string | undefined;
}

/** A reading's device and sequence number. */
type Identity = [device: string, seq: number];

interface Source {
  boot: string;
  highestSeq: number;
  /** The topic of emulated firmware, whose readings have no sequence numbers. */
  foreignTopic: string | undefined;
}

/**
 * Compares sent readings with those that a subscriber receives. It keeps only in-flight readings, with their phase and send time,
 * so latency is independent of device clocks.
 */
export class ArrivalCheck {
  readonly #site: string;
  readonly #sources = new Map<string, Source>();
  readonly #foreignTopics = new Set<string>();
  /** Emulated firmware's messages in flight, by topic and payload, oldest first. Null for one that is not a reading. */
  readonly #expected = new Map<string, (Identity | null)[]>();
  readonly #inFlight = new Map<string, InFlight>();

  constructor(site: string) {
    this.#site = site;
  }

  addDevice(device: string, boot: string, foreignTopic?: string): void {
    this.#sources.set(device, { boot, highestSeq: 0, foreignTopic });
    if (foreignTopic) this.#foreignTopics.add(foreignTopic);
  }

  made(device: string, seq: number, counted: Counted, nowMs: number, payload: string | Uint8Array = ''): void {
    if (this.#inFlight.size >= IN_FLIGHT_MAX) return;
    const topic = this.#sources.get(device)?.foreignTopic;
    const message = topic && keyOf(topic, payload);
    if (message) this.#expected.getOrInsert(message, []).push([device, seq]);
    this.#inFlight.set(`${device}/${seq}`, { counted, madeMs: nowMs, isTaken: false, message });
  }

  /** Notes a message that is not a reading, so that it does not count as a duplicate of one. */
  ignore(topic: string, payload: string | Uint8Array): void {
    if (this.#foreignTopics.has(topic) && this.#expected.size < IN_FLIGHT_MAX)
      this.#expected.getOrInsertComputed(keyOf(topic, payload), () => []).push(null);
  }

  /** The reading was acknowledged, or written at QoS 0: it counts as lost until it arrives. */
  taken(device: string, seq: number): void {
    const reading = this.#inFlight.get(`${device}/${seq}`);
    if (reading === undefined || reading.isTaken) return;
    reading.isTaken = true;
    for (const counts of reading.counted) counts.lost++;
  }

  dropped(device: string, seq: number): void {
    const { message } = this.#inFlight.get(`${device}/${seq}`) ?? {};
    this.#inFlight.delete(`${device}/${seq}`);
    if (message) this.#takeExpected(message, (each) => each?.[0] === device && each[1] === seq);
  }

  /** Records a received message. Duplicates count toward `now`, the current phase. */
  arrived(topic: string, payload: Uint8Array, nowMs: number, now: Counted): void {
    const identity = this.#identify(topic, payload);
    if (identity === null) return;
    const [device = '', seq = 0] = identity ?? [];
    const key = `${device}/${seq}`;
    const reading = this.#inFlight.get(key);
    if (reading === undefined) {
      for (const counts of now) counts.duplicated++;
      return;
    }
    this.#inFlight.delete(key);
    const source = this.#sources.get(device) as Source;
    const isLate = seq < source.highestSeq;
    source.highestSeq = Math.max(source.highestSeq, seq);
    for (const counts of reading.counted) {
      counts.received++;
      if (reading.isTaken) counts.lost--;
      if (isLate) counts.reordered++;
      counts.arrival.record(nowMs - reading.madeMs);
    }
  }

  /** Null for a message that is not a reading of this run and process; undefined for a foreign payload that has arrived before. */
  #identify(topic: string, payload: Uint8Array): Identity | null | undefined {
    if (this.#foreignTopics.has(topic)) return this.#takeExpected(keyOf(topic, payload), () => true);
    const parsed = parseMeshTopic(topic);
    const source = parsed?.kind === 'state' && parsed.site === this.#site && this.#sources.get(parsed.device);
    const identity = source ? identityOf(payload) : undefined;
    return source && identity?.boot === source.boot ? [parsed.device, identity.seq] : null;
  }

  #takeExpected(message: string, matches: (each: Identity | null) => boolean): Identity | null | undefined {
    const waiting = this.#expected.get(message) ?? [];
    const at = waiting.findIndex(matches);
    const [found] = at < 0 ? [] : waiting.splice(at, 1);
    if (waiting.length === 0) this.#expected.delete(message);
    return found;
  }
}

const keyOf = (topic: string, payload: string | Uint8Array): string =>
  `${topic}\0${Buffer.from(payload).toString('latin1')}`;
