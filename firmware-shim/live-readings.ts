import { z } from 'zod';
import type { Link } from '../core/device/link/index.ts';
import { errnoOf, LatticeError } from '../core/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../core/files/index.ts';
import { type Clock, delay, repeat, type Timer } from '../core/time/index.ts';
import { messageFor } from './packs.ts';
import type { Timestamps } from './time/index.ts';

export interface LiveReadingsOptions {
  link: Pick<Link, 'isUp' | 'publish'>;
  clock: Clock;
  /** Names this run of the shim; no other has the same. */
  boot: string;
  windowMax: number;
  timestamps: Pick<Timestamps, 'published' | 'changed' | 'nowMs'>;
  /** Whose readings they are. */
  source: { site: string; device: string };
  /** Puts records on the disk, to be published from there. */
  keep: (records: readonly string[]) => Promise<void>;
  onFault: (error: unknown) => void;
  /** For what was under way when the shim ended. */
  path: string;
}

interface Sent {
  payload: string;
  isUnderWay: boolean;
}

/** As long as the broker is away, readings come to the disk so often, or when there are so many bytes of them. */
const KEEP_INTERVAL_MS = 300_000;
const KEEP_BYTES = 64 * 1024;
/** While the disk refuses them; then the oldest go. */
const WAITING_BYTES_MAX = 4 * KEEP_BYTES;
const savedSchema = z.array(z.string());

/**
 * Readings of the machine's own sensors that are published from memory, and are not written to the disk as long as the broker takes them:
 * a card wears out by writes, each of some kilobytes however few bytes are in it. While the broker is away they are written many at a
 * time. So a power cut costs those of the last five minutes at most, and a broker that is there loses none.
 *
 * A reading is numbered when it is sent. One that was sent and not acknowledged keeps its number, also over a restart, so that the
 * gateways know it if it comes twice.
 */
export class LiveReadings {
  readonly #options: LiveReadingsOptions;
  #waiting: string[] = [];
  #waitingBytes = 0;
  #sent: Sent[];
  /** Those of them that are on the disk, or were. */
  #saved: readonly string[];
  #seq = 0;
  #timer: Timer | undefined;
  readonly #stopping = new AbortController();
  #keeping: Promise<void> = Promise.resolve();
  #settled: () => void = () => {};
  acknowledged = 0;

  private constructor(options: LiveReadingsOptions, sent: readonly string[]) {
    this.#options = options;
    this.#sent = sent.map((payload) => ({ payload, isUnderWay: false }));
    this.#saved = sent;
  }

  static async open(options: LiveReadingsOptions): Promise<LiveReadings> {
    const { path, onFault } = options;
    try {
      return new LiveReadings(options, savedSchema.parse(JSON.parse((await readProtectedFile(path)).toString())));
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') onFault(error);
      return new LiveReadings(options, []);
    }
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, KEEP_INTERVAL_MS, () => this.#keep());
    void this.#followStamps();
  }

  add(record: string): void {
    this.#waiting.push(record);
    this.#waitingBytes += record.length;
    this.#pump();
    if (this.#waitingBytes > KEEP_BYTES) void this.#keep();
  }

  linkUp(): void {
    this.#pump();
  }

  linkDown(): void {
    for (const each of this.#sent) each.isUnderWay = false;
    this.#settled();
  }

  /** Waits for what is under way, at most timeoutMs, and writes down the rest. Never rejects. */
  async stop(timeoutMs: number): Promise<void> {
    const { clock, link, keep, path, onFault } = this.#options;
    this.#timer?.cancel();
    this.#stopping.abort();
    const over = new AbortController();
    const late = delay(clock, timeoutMs, over.signal).then(() => true);
    while (link.isUp && this.#sent.length > 0) {
      const settled = new Promise<boolean>((resolve) => {
        this.#settled = () => resolve(false);
      });
      if (await Promise.race([settled, late])) break;
    }
    over.abort();
    await this.#keeping;
    try {
      if (this.#waiting.length > 0) await keep(this.#waiting);
      await writeProtectedFile(path, JSON.stringify(this.#sent.map(({ payload }) => payload)));
    } catch (error) {
      onFault(error);
    }
  }

  #pump(): void {
    const { link, windowMax, boot, timestamps, source } = this.#options;
    if (!link.isUp) return;
    while (this.#waiting.length > 0 && this.#sent.length < windowMax) {
      const record = this.#waiting[0] as string;
      const stamped = timestamps.published(record);
      if (stamped === undefined) break;
      this.#waiting.shift();
      this.#waitingBytes -= record.length;
      this.#sent.push({ payload: `{"seq":${++this.#seq},"boot":"${boot}",${stamped.slice(1)}`, isUnderWay: false });
    }
    for (const each of this.#sent) {
      if (each.isUnderWay) continue;
      each.isUnderWay = true;
      const { kind, payload } = messageFor(each.payload, source, timestamps.nowMs());
      link.publish(kind, payload, { qos: 1 }, () => this.#acknowledge(each));
    }
  }

  #acknowledge(each: Sent): void {
    this.#sent.splice(this.#sent.indexOf(each), 1);
    this.acknowledged++;
    this.#pump();
    this.#settled();
  }

  /** What waits for the time is looked at again when more is known of it. */
  async #followStamps(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await this.#options.timestamps.changed(signal);
      this.#pump();
    }
  }

  /**
   * What was sent and not acknowledged is on the disk too while the broker is away. When it has been acknowledged it is taken from there, or it would
   * be sent again after each power cut. Never rejects.
   */
  async #saveSent(): Promise<void> {
    const { link, path, onFault } = this.#options;
    const payloads = this.#sent.map(({ payload }) => payload);
    const due = link.isUp ? payloads.filter((payload) => this.#saved.includes(payload)) : payloads;
    if (due.join() === this.#saved.join()) return;
    try {
      await writeProtectedFile(path, JSON.stringify(due));
      this.#saved = due;
    } catch (error) {
      onFault(error);
    }
  }

  /** One after the other. What the disk refuses is tried again, as far as there is room for it. */
  #keep(): Promise<void> {
    this.#keeping = this.#keeping.then(async () => {
      await this.#keepWaiting();
      await this.#saveSent();
    });
    return this.#keeping;
  }

  async #keepWaiting(): Promise<void> {
    const { link, keep, onFault } = this.#options;
    if (link.isUp && this.#waitingBytes <= KEEP_BYTES) return;
    const taken = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    try {
      await keep(taken);
    } catch (error) {
      onFault(error);
      let lost = taken.length;
      for (const record of taken.reverse()) {
        if (this.#waitingBytes + record.length > WAITING_BYTES_MAX) break;
        this.#waiting.unshift(record);
        this.#waitingBytes += record.length;
        lost--;
      }
      if (lost > 0)
        onFault(
          new LatticeError('SHIM_RING_FULL', `${lost} readings were dropped because the memory buffer was full.`),
        );
    }
  }
}
