import { dirname, join } from 'node:path';
import { z } from 'zod';
import { errnoOf, LatticeError } from '../../base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../base/files/index.ts';
import { serial } from '../../base/structures/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../base/time/index.ts';
import type { Link } from '../link/index.ts';
import { LossMarker } from './loss-marker.ts';
import { messageFor } from './packs.ts';
import { STALL } from './publisher.ts';
import type { Timestamps } from './time/index.ts';

export interface LiveReadingsOptions {
  link: Pick<Link, 'isUp' | 'publish'>;
  clock: Clock;
  boot: string;
  windowMax: number;
  timestamps: Pick<Timestamps, 'published' | 'changed' | 'nowMs'>;
  source: { site: string; device: string };
  /** Appends records to the disk buffer, for later publishing. */
  keep: (records: readonly string[]) => Promise<void>;
  onFault: (error: unknown) => void;
  /** The file that holds unacknowledged readings across a restart. */
  path: string;
}

interface Sent {
  payload: string;
  isInFlight: boolean;
}

/** While the broker is unreachable, readings are flushed to disk at this interval or size. */
const KEEP_INTERVAL_MS = 300_000;
const KEEP_BYTES = 64 * 1024;
/** Memory limit while disk writes fail; beyond it the oldest readings are dropped. */
const WAITING_BYTES_MAX = 4 * KEEP_BYTES;
const savedSchema = z.array(z.string());

/**
 * Publishes the machine's own readings from memory, to spare the SD card: even a tiny write costs kilobytes of wear. While the
 * broker is unreachable they are written in batches, so a power cut loses at most five minutes, which the next run reports.
 *
 * A reading is numbered when sent. An unacknowledged one keeps its number, even across a restart, so that gateways can
 * deduplicate it.
 */
export class LiveReadings {
  readonly #options: LiveReadingsOptions;
  #waiting: string[] = [];
  #waitingBytes = 0;
  /** Whether readings have left `#waiting`, but are not on disk yet. */
  #isWriting = false;
  readonly #marker: LossMarker;
  #sentMs = 0;
  #sent: Sent[];
  /** The sent payloads last written to disk. */
  #saved: readonly string[];
  #seq = 0;
  #timer: Timer | undefined;
  readonly #stopping = new AbortController();
  readonly #keeping = serial();
  #settled: () => void = () => {};
  acknowledged = 0;

  private constructor(options: LiveReadingsOptions, marker: LossMarker, sent: readonly string[]) {
    this.#marker = marker;
    this.#options = options;
    this.#sent = sent.map((payload) => ({ payload, isInFlight: false }));
    this.#saved = sent;
  }

  static async open(options: LiveReadingsOptions): Promise<LiveReadings> {
    const { path, onFault } = options;
    const marker = new LossMarker({ ...options, markerPath: join(dirname(path), 'unsaved') });
    await marker.load();
    try {
      return new LiveReadings(
        options,
        marker,
        savedSchema.parse(JSON.parse((await readProtectedFile(path)).toString())),
      );
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') onFault(error);
      return new LiveReadings(options, marker, []);
    }
  }

  get unacknowledged(): number {
    return this.#sent.length + this.#waiting.length;
  }

  /** Whether the broker is connected, but has stopped acknowledging. */
  get isStalled(): boolean {
    const { link, windowMax, clock } = this.#options;
    return link.isUp && this.#sent.length >= windowMax && clock.monotonicMs() - this.#sentMs >= STALL.ms;
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, KEEP_INTERVAL_MS, () => this.#keep());
    void this.#followStamps();
  }

  add(record: string): void {
    this.#waiting.push(record);
    this.#waitingBytes += record.length;
    this.#pump();
    this.#mark();
    if (this.#waitingBytes > KEEP_BYTES) void this.#keep();
  }

  linkUp(): void {
    this.#marker.publish();
    this.#pump();
    this.#mark();
  }

  linkDown(): void {
    for (const each of this.#sent) each.isInFlight = false;
    this.#mark();
    this.#settled();
  }

  /** Waits up to `timeoutMs` for in-flight readings, then saves the rest. Never rejects. */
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
    await this.idle();
    let isLost = false;
    try {
      if (this.#waiting.length > 0) await keep(this.#waiting);
      await writeProtectedFile(path, JSON.stringify(this.#sent.map(({ payload }) => payload)));
    } catch (error) {
      isLost = this.#isAtRisk();
      onFault(error);
    }
    this.#marker.update(isLost, false);
    await this.idle();
  }

  /** Resolves once the writes in progress have ended. */
  async idle(): Promise<void> {
    await this.#keeping.idle();
    await this.#marker.idle();
  }

  #isAtRisk(): boolean {
    return (
      this.#isWriting || this.#waiting.length > 0 || this.#sent.some(({ payload }) => !this.#saved.includes(payload))
    );
  }

  #mark(): void {
    if (!this.#stopping.signal.aborted) this.#marker.update(this.#isAtRisk());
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
      this.#sent.push({ payload: `{"seq":${++this.#seq},"boot":"${boot}",${stamped.slice(1)}`, isInFlight: false });
    }
    for (const each of this.#sent) {
      if (each.isInFlight) continue;
      each.isInFlight = true;
      this.#sentMs = this.#options.clock.monotonicMs();
      const { kind, payload } = messageFor(each.payload, source, timestamps.nowMs());
      link.publish(kind, payload, { qos: 1 }, () => this.#acknowledge(each));
    }
  }

  #acknowledge(each: Sent): void {
    this.#sent.splice(this.#sent.indexOf(each), 1);
    this.acknowledged++;
    this.#pump();
    this.#mark();
    this.#settled();
  }

  /** Retries readings that lack a timestamp whenever the clock state changes. */
  async #followStamps(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await this.#options.timestamps.changed(signal);
      this.#pump();
    }
  }

  /**
   * Saves unacknowledged readings while the broker is unreachable, and removes them once acknowledged so that a power cut does
   * not resend them. Never rejects.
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

  /** Writes waiting and unacknowledged readings to disk, one call at a time. Failed writes are retried, within the memory limit. */
  #keep(): Promise<void> {
    return this.#keeping(async () => {
      await this.#keepWaiting();
      this.#isWriting = false;
      await this.#saveSent();
      this.#mark();
    });
  }

  async #keepWaiting(): Promise<void> {
    const { link, keep, onFault } = this.#options;
    if (link.isUp && this.#waitingBytes <= KEEP_BYTES) return;
    const taken = this.#waiting;
    this.#isWriting = taken.length > 0;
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
      if (lost === 0) return;
      this.#marker.noteLost();
      onFault(new LatticeError('SHIM_RING_FULL', `${lost} readings were dropped because the memory buffer was full.`));
    }
  }
}
