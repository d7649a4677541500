import { identityOf, parseMeshTopic } from '../../core/protocol/index.ts';
import type { Counted } from './reading-counts.ts';

/** In-flight readings beyond this are not checked. */
const IN_FLIGHT_MAX = 1_000_000;

interface InFlight {
  counted: Counted;
  madeMs: number;
  /** The broker accepted the reading, so it must arrive. */
  isTaken: boolean;
}

interface Source {
  boot: string;
  highestSeq: number;
  /** For emulated firmware without sequence numbers: the payloads in flight, oldest first. */
  payloads?: Map<number, string>;
}

/**
 * Compares sent readings with those that a subscriber receives. It keeps only in-flight readings, with their phase and send time,
 * so latency is independent of device clocks.
 */
export class ArrivalCheck {
  readonly #site: string;
  readonly #sources = new Map<string, Source>();
  readonly #foreignTopics = new Map<string, string>();
  readonly #inFlight = new Map<string, InFlight>();

  constructor(site: string) {
    this.#site = site;
  }

  addDevice(device: string, boot: string, foreignTopic?: string): void {
    this.#sources.set(device, { boot, highestSeq: 0, ...(foreignTopic && { payloads: new Map() }) });
    if (foreignTopic) this.#foreignTopics.set(foreignTopic, device);
  }

  made(device: string, seq: number, counted: Counted, nowMs: number, payload = ''): void {
    if (this.#inFlight.size >= IN_FLIGHT_MAX) return;
    this.#sources.get(device)?.payloads?.set(seq, payload);
    this.#inFlight.set(`${device}/${seq}`, { counted, madeMs: nowMs, isTaken: false });
  }

  /** The reading was acknowledged, or written at QoS 0: it counts as lost until it arrives. */
  taken(device: string, seq: number): void {
    const reading = this.#inFlight.get(`${device}/${seq}`);
    if (reading === undefined || reading.isTaken) return;
    reading.isTaken = true;
    for (const counts of reading.counted) counts.lost++;
  }

  dropped(device: string, seq: number): void {
    this.#inFlight.delete(`${device}/${seq}`);
    this.#sources.get(device)?.payloads?.delete(seq);
  }

  /** Records a received message. Duplicates count toward `now`, the current phase. */
  arrived(topic: string, payload: Uint8Array, nowMs: number, now: Counted): void {
    const parsed = parseMeshTopic(topic);
    const isOwn = parsed?.kind === 'state' && parsed.site === this.#site;
    const device = isOwn ? parsed.device : this.#foreignTopics.get(topic);
    const source = device === undefined ? undefined : this.#sources.get(device);
    const seq = source && sequenceOf(source, payload);
    if (source === undefined || seq === undefined) return;
    source.payloads?.delete(seq);
    const key = `${device}/${seq}`;
    const reading = this.#inFlight.get(key);
    if (reading === undefined) {
      for (const counts of now) counts.duplicated++;
      return;
    }
    this.#inFlight.delete(key);
    const isLate = seq < source.highestSeq;
    source.highestSeq = Math.max(source.highestSeq, seq);
    for (const counts of reading.counted) {
      counts.received++;
      if (reading.isTaken) counts.lost--;
      if (isLate) counts.reordered++;
      counts.arrival.record(nowMs - reading.madeMs);
    }
  }
}

/** A payload's sequence number. Undefined for a reading of another run or process; 0 for a payload that has arrived before. */
function sequenceOf({ boot, payloads }: Source, payload: Uint8Array): number | undefined {
  if (payloads === undefined) {
    const identity = identityOf(payload);
    return identity?.boot === boot ? identity.seq : undefined;
  }
  const text = Buffer.from(payload).toString();
  for (const [seq, sent] of payloads) if (sent === text) return seq;
  return 0;
}
