import { identityOf, parseMeshTopic } from '../../core/protocol/index.ts';
import type { Counted } from './reading-counts.ts';

/** Readings on their way that are remembered; those beyond it are not checked. */
const UNDER_WAY_MAX = 1_000_000;

interface UnderWay {
  counted: Counted;
  madeMs: number;
  /** The broker has it, so that it has to arrive. */
  isTaken: boolean;
}

interface Source {
  boot: string;
  highestSeq: number;
}

/**
 * Compares what devices send with what a subscriber receives. It remembers what is on its way and nothing else, so it costs
 * little, and knows of each reading which phase it belongs to and how long it took, whatever is wrong with the device's clock.
 */
export class ArrivalCheck {
  readonly #site: string;
  readonly #sources = new Map<string, Source>();
  readonly #underWay = new Map<string, UnderWay>();

  constructor(site: string) {
    this.#site = site;
  }

  addDevice(device: string, boot: string): void {
    this.#sources.set(device, { boot, highestSeq: 0 });
  }

  made(device: string, seq: number, counted: Counted, nowMs: number): void {
    if (this.#underWay.size < UNDER_WAY_MAX)
      this.#underWay.set(`${device}/${seq}`, { counted, madeMs: nowMs, isTaken: false });
  }

  /** The reading was acknowledged, or written at QoS 0: it counts as lost until it arrives. */
  taken(device: string, seq: number): void {
    const reading = this.#underWay.get(`${device}/${seq}`);
    if (reading === undefined || reading.isTaken) return;
    reading.isTaken = true;
    for (const counts of reading.counted) counts.lost++;
  }

  /** The device has dropped it on purpose. */
  dropped(device: string, seq: number): void {
    this.#underWay.delete(`${device}/${seq}`);
  }

  /** Takes a message of the subscriber; `now` counts what cannot be said to belong to a phase. */
  arrived(topic: string, payload: Uint8Array, nowMs: number, now: Counted): void {
    const parsed = parseMeshTopic(topic);
    if (parsed?.kind !== 'state' || parsed.site !== this.#site) return;
    const source = this.#sources.get(parsed.device);
    const identity = source === undefined ? undefined : identityOf(payload);
    // Another run's, or of another process.
    if (source === undefined || identity?.boot !== source.boot) return;
    const { seq } = identity;
    const key = `${parsed.device}/${seq}`;
    const reading = this.#underWay.get(key);
    if (reading === undefined) {
      for (const counts of now) counts.duplicated++;
      return;
    }
    this.#underWay.delete(key);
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
