import type { Link } from '../core/device/link/index.ts';
import { LatticeError } from '../core/errors/index.ts';
import type { Gap } from '../core/protocol/index.ts';
import type { Clock } from '../core/time/index.ts';
import type { DurableLog, LogCursor } from '../core/wal/index.ts';
import type { Boots } from './boots.ts';
import { type Item, Packer } from './packs.ts';
import type { Published } from './published.ts';
import { type BackfillOrder, type Span, Spans } from './spans.ts';
import type { Timestamps } from './time/index.ts';

/**
 * Publishes the log's records at QoS 1: in order, or the newest first, so that a dashboard shows the present at once after an outage and
 * what is missing behind it fills up.
 *
 * Boot id and sequence number of a reading follow from its position in the log, see boots.ts, and its stamp from the record and what
 * was first learnt of its time, see time/time-lines.ts. So a reading that is published again, after a lost connection or a SIGKILL, has
 * the same bytes, and the gateways know it. Positions that are missing when the log is read were dropped at its bound (or damaged), and are
 * declared as a gap in their place, with their numbers. What has waited for long goes many readings in a message, see packs.ts.
 *
 * What has been read ahead stays in memory until it is acknowledged: at most a read of the log.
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
  /** Whose readings they are. */
  source: { site: string; device: string };
  /** Told of readings that were dropped or damaged before they were published. */
  onGap: (error: LatticeError, readings: number) => void;
}

const READ_BYTES = 64 * 1024;
/** Of the newest, so many are read at a time, and published in their order. */
const NEWEST_COUNT = 64;
/** Whole segments behind the cursor are dropped this often. */
const TRIM_EVERY = 1_000;

export class Publisher {
  readonly #options: PublisherOptions;
  readonly #stopping = new AbortController();
  /** Read and not acknowledged; the first #underWay of them are on the present connection. */
  #items: Item[] = [];
  #underWay = 0;
  /** What is still to be read. */
  readonly #unread: Spans;
  readonly #packer: Packer;
  #readTo = 0;
  #untrimmed = 0;
  #running: Promise<void> | undefined;
  /** Ends the wait for a place among the items. */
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

  /** What the log dropped while nobody could be told, it moved the cursor over: that is declared first. */
  async #start(): Promise<void> {
    const { log, cursor, published } = this.#options;
    this.#takeDropped();
    // The cursor's file is written more often.
    const known = { from: log.firstPosition, to: cursor.position };
    if (known.from < known.to) {
      this.#unread.remove(known);
      published.note(known);
    }
    await this.#fill();
  }

  /** Stops reading and waits until what is on disk is acknowledged, at most timeoutMs; then makes the cursor durable. */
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
    this.#underWay = 0;
    this.#drained();
  }

  #drained: () => void = () => {};

  async #fill(): Promise<void> {
    const { log, windowMax, order } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      if (this.#items.length >= windowMax) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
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

  /** Reads the beginning of the span, as much as one read gives. */
  async #take({ from, to }: Span): Promise<void> {
    const { log, timestamps } = this.#options;
    if (from < this.#readTo) timestamps.beginAnew();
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
    // Nothing is there up to the next record, or up to the end.
    if (position === from) this.#takeGap({ from, to });
    this.#readTo = position;
  }

  /** What lies before the log's first record is gone. */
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
    while (link.isUp && this.#underWay < windowMax) {
      const item = this.#items[this.#underWay];
      if (item === undefined) return;
      this.#underWay++;
      link.publish(item.kind, item.payload, { qos: 1 }, () => this.#acknowledge(item));
    }
  }

  #acknowledge(item: Item): void {
    const { cursor, published } = this.#options;
    if (item.kind !== 'gap') this.acknowledged += item.span.to - item.span.from;
    this.#items.splice(this.#items.indexOf(item), 1);
    this.#underWay--;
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
    // Only tidies up: the bound holds all the same, so a disk that refuses is no reason to stop publishing.
    // What goes must be known to be published, or a start after a crash would declare it lost.
    void published
      .flush()
      .then(() => log.trim(position))
      .catch(() => {});
  }

  /** The record with its stamp, which may have to be waited for; undefined when it stops. */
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

  /** The record with what only its place in the log says. */
  #numbered(record: string, position: number): string {
    const { boot, seq } = this.#options.boots.of(position);
    return `{"seq":${seq},"boot":"${boot}",${record.slice(1)}`;
  }
}
