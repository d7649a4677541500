import { LatticeError } from '../../base/errors/index.ts';
import { type Clock, waitAtMost } from '../../base/time/index.ts';
import type { DurableLog, LogCursor } from '../../base/wal/index.ts';
import type { Gap } from '../../protocol/index.ts';
import type { Link } from '../link/index.ts';
import type { Boots } from './boots.ts';
import { type Item, messageFor, Packer } from './packs.ts';
import type { Published } from './published.ts';
import { type BackfillOrder, type Span, Spans } from './spans.ts';
import type { Timestamps } from './time/index.ts';

/**
 * Publishes the log's records at QoS 1, in order or newest first; the latter shows current values at once after an outage.
 *
 * A reading's boot id and sequence number (boots.ts) and its timestamp (time/time-lines.ts) are deterministic. So a republished
 * reading has the same bytes, even after a SIGKILL, and gateways deduplicate it. Dropped or damaged positions are declared as
 * gaps. Late readings are batched (packs.ts).
 *
 * At most one read of the log is held in memory awaiting acknowledgement.
 */
export interface PublisherOptions {
  log: DurableLog;
  cursor: LogCursor;
  published: Published;
  boots: Boots;
  timestamps: Timestamps;
  link: Link;
  clock: Clock;
  windowMax: number;
  order: () => BackfillOrder;
  source: { site: string; device: string };
  onGap: (error: LatticeError, readings: number) => void;
}

const READ_BYTES = 64 * 1024;
/** In newest-first order, records are read in blocks of this size, each published in log order. */
const NEWEST_COUNT = 64;
/** Acknowledgements between trims of the log. */
const TRIM_EVERY = 1_000;
/** After `ms` without a PUBACK, as when the broker's disk fails, the newest `readings` are sent despite the in-flight limit. */
export const STALL = { ms: 10_000, readings: 8 };

export class Publisher {
  readonly #options: PublisherOptions;
  readonly #stopping = new AbortController();
  /** Read but unacknowledged; the first #inFlight are sent on the current connection. */
  #items: Item[] = [];
  #inFlight = 0;
  readonly #unread: Spans;
  readonly #packer: Packer;
  #readTo = 0;
  #untrimmed = 0;
  #running: Promise<void> | undefined;
  /** Wakes the reader when #items has room. */
  #wake: () => void = () => {};
  acknowledged = 0;
  dropped = 0;

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#unread = new Spans(options.published.left);
    this.#packer = new Packer(options.source, (item) => this.#push(item));
  }

  start(): void {
    this.#running ??= this.#start();
  }

  /** Starts publishing, beginning with gap messages for the records that the log dropped while none could be sent. */
  async #start(): Promise<void> {
    const { log, cursor, published } = this.#options;
    this.#takeDropped();
    // Marks everything before the log cursor as published, since the cursor is saved more often than the published positions.
    const known = { from: log.firstPosition, to: cursor.position };
    if (known.from < known.to) {
      this.#unread.remove(known);
      published.note(known);
    }
    await this.#fill();
  }

  /** Waits up to `timeoutMs` for the stored readings to be acknowledged, then persists the cursor. */
  async stop(timeoutMs: number): Promise<void> {
    const { log, cursor, published, link, clock } = this.#options;
    const timeout = Promise.withResolvers<void>();
    const timer = clock.setTimer(timeoutMs, timeout.resolve);
    while (link.isUp && (this.#items.length > 0 || this.#unread.first < log.durablePosition)) {
      const woken = new Promise<void>((resolve) => {
        this.#drained = resolve;
      });
      const isOver = await Promise.race([woken.then(() => false), timeout.promise.then(() => true)]);
      if (isOver) break;
    }
    timer.cancel();
    this.#stopping.abort();
    this.#wake();
    await this.#running;
    await cursor.flush();
    await published.close();
  }

  linkUp(): void {
    this.#pump();
  }

  linkDown(): void {
    this.#inFlight = 0;
    this.#drained();
  }

  #drained: () => void = () => {};

  async #fill(): Promise<void> {
    const { log, windowMax, order, clock } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      if (this.#items.length >= windowMax) {
        const [waiting, woken] = [this.#items.length, Promise.withResolvers<void>()];
        this.#wake = woken.resolve;
        await waitAtMost(clock, STALL.ms, woken.promise);
        if (this.#items.length === waiting && !signal.aborted) await this.#preview();
        continue;
      }
      this.#takeDropped();
      const end = log.durablePosition;
      const chosen = order();
      const span = this.#unread.next(chosen, end, chosen === 'newest-first' ? NEWEST_COUNT : Number.POSITIVE_INFINITY);
      if (span === undefined) await log.waitBeyond(end, signal);
      else await this.#take(span);
      this.#pump();
    }
  }

  /**
   * While PUBACKs are stalled, publishes the newest readings ahead of the backlog, so that alerts see them. They are published again in
   * order later, with the same sequence numbers.
   */
  async #preview(): Promise<void> {
    const { log, link, timestamps } = this.#options;
    const from = Math.max(this.#readTo, log.firstPosition, log.durablePosition - STALL.readings);
    for (const { position, payload } of link.isUp ? await log.read(from, READ_BYTES) : []) {
      const stamped = timestamps.published(Buffer.from(payload).toString('utf8'));
      if (stamped === undefined) return;
      this.#readTo = position + 1;
      const message = messageFor(this.#numbered(stamped, position), this.#options.source, timestamps.nowMs());
      link.publish(message.kind, message.payload, { qos: 1, isUntracked: true });
    }
  }

  async #take({ from, to }: Span): Promise<void> {
    const { log, timestamps } = this.#options;
    if (from < this.#readTo) timestamps.resetOrder();
    const records = await log.read(from, READ_BYTES);
    let position = from;
    for (const record of records) {
      if (record.position >= to) break;
      if (record.position > position) this.#takeGap({ from: position, to: record.position });
      const stamped = await this.#stamped(Buffer.from(record.payload).toString('utf8'));
      if (stamped === undefined) return;
      position = record.position + 1;
      this.#packer.add(this.#numbered(stamped, record.position), record.position, timestamps.nowMs());
    }
    this.#packer.flush();
    // Reports the whole span as a gap if the log has no records in it.
    if (position === from) this.#takeGap({ from, to });
    this.#readTo = position;
  }

  /** Declares a gap for unread positions before the log's first record. */
  #takeDropped(): void {
    const { firstPosition } = this.#options.log;
    for (const { from, to } of [...this.#unread.all]) {
      if (from < firstPosition) this.#takeGap({ from, to: Math.min(to, firstPosition) });
    }
  }

  #takeGap(span: Span): void {
    const { log, boots, onGap } = this.#options;
    const isDamage = log.gaps.some(
      (gap) => gap.cause === 'damaged' && gap.fromPosition < span.to && gap.toPosition >= span.from,
    );
    const code = isDamage ? 'DISK_FAILED' : 'SHIM_RING_FULL';
    const readings = span.to - span.from;
    this.dropped += readings;
    onGap(new LatticeError(code, `${readings} readings were dropped before they were published.`), readings);
    let { from } = span;
    for (const range of boots.rangesOf(span.from, span.to)) {
      const to = from + range.toSeq - range.fromSeq + 1;
      const gap: Gap = { ...range, cause: code };
      this.#push({ kind: 'gap', payload: JSON.stringify(gap), span: { from, to } });
      from = to;
    }
  }

  #push(item: Item): void {
    this.#items.push(item);
    this.#unread.remove(item.span);
  }

  #pump(): void {
    const { link, windowMax } = this.#options;
    while (link.isUp && this.#inFlight < windowMax) {
      const item = this.#items[this.#inFlight];
      if (item === undefined) return;
      this.#inFlight++;
      link.publish(item.kind, item.payload, { qos: 1 }, () => this.#acknowledge(item));
    }
  }

  #acknowledge(item: Item): void {
    const { cursor, published } = this.#options;
    if (item.kind !== 'gap') this.acknowledged += item.span.to - item.span.from;
    this.#items.splice(this.#items.indexOf(item), 1);
    this.#inFlight--;
    published.note(item.span);
    cursor.advance(published.position);
    this.#trim();
    this.#pump();
    this.#wake();
    this.#drained();
  }

  #trim(): void {
    const { log, published } = this.#options;
    if (++this.#untrimmed < TRIM_EVERY) return;
    this.#untrimmed = 0;
    const { position } = published;
    // Best effort: the log's size limit holds anyway, so a disk error must not stop publishing. Flush first, or a restart after a
    // crash would declare the trimmed records lost.
    void published
      .flush()
      .then(() => log.trim(position))
      .catch(() => {});
  }

  /** Waits until the record has its timestamp; undefined if the publisher stops first. */
  async #stamped(record: string): Promise<string | undefined> {
    const { timestamps } = this.#options;
    const { signal } = this.#stopping;
    for (;;) {
      if (signal.aborted) return undefined;
      const stamped = timestamps.published(record);
      if (stamped !== undefined) return stamped;
      this.#packer.flush();
      this.#pump();
      await timestamps.changed(signal);
    }
  }

  #numbered(record: string, position: number): string {
    const { boot, seq } = this.#options.boots.of(position);
    return `{"seq":${seq},"boot":"${boot}",${record.slice(1)}`;
  }
}
