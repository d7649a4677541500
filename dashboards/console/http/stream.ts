import type { ServerResponse } from 'node:http';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { PageView, Viewer, Views } from '../feed/views.ts';
import type { MeshDelta } from '../model/types.ts';

/** Two deltas per second at most. */
const TICK_MS = 500;
export const STREAMS_MAX = 64;
/** A stream with this much unread data is paused; after STALLED_MS_MAX it is closed and the page reconnects. */
const UNREAD_BYTES_MAX = 1024 * 1024;
const STALLED_MS_MAX = 30_000;
/**
 * The heartbeat interval. Heartbeats keep proxies from closing an idle stream. If none arrive, the page can tell that a proxy is buffering
 * the stream.
 */
const HEARTBEAT_MS = 2_000;

interface Stream {
  response: ServerResponse;
  view: PageView;
  viewer: Viewer;
  /** The JSON that was last sent of each of a delta's fields, and of each row under `row ID`. */
  sent: Map<string, string>;
  writtenMs: number;
}

/** Sends deltas to open pages as server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html). */
export class StreamHub {
  readonly #views: Views;
  readonly #clock: Clock;
  readonly #streams = new Set<Stream>();
  #timer: Timer | undefined;

  constructor(views: Views, clock: Clock) {
    this.#views = views;
    this.#clock = clock;
  }

  stop(): void {
    this.#timer?.cancel();
    for (const { response } of this.#streams) response.destroy();
    this.#streams.clear();
  }

  /** Streams until the client disconnects. The headers must not have been sent. */
  open(response: ServerResponse, view: PageView, viewer: Viewer, headers: Record<string, string>): void {
    // Skips a client that disconnected during the password check: it emits no further `close`, and would leak its stream slot.
    if (response.destroyed) return;
    response.writeHead(200, { ...headers, 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' });
    const stream: Stream = { response, view, viewer, sent: new Map(), writtenMs: this.#clock.monotonicMs() };
    this.#streams.add(stream);
    this.#timer ??= repeat(this.#clock, TICK_MS, () => this.#tickAll());
    response.on('close', () => this.#streams.delete(stream));
    response.on('error', () => this.#streams.delete(stream));
    response.write('retry: 1000\n\n');
    this.#tick(stream);
  }

  #tickAll(): void {
    for (const stream of this.#streams) this.#tick(stream);
    if (this.#streams.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #tick(stream: Stream): void {
    const nowMs = this.#clock.monotonicMs();
    if (stream.response.writableLength > UNREAD_BYTES_MAX) {
      if (nowMs - stream.writtenMs > STALLED_MS_MAX) stream.response.destroy();
      return;
    }
    const delta = this.#delta(stream);
    if (delta !== undefined) {
      stream.response.write(`event: mesh\ndata: ${JSON.stringify(delta)}\n\n`);
      stream.writtenMs = nowMs;
    } else if (nowMs - stream.writtenMs >= HEARTBEAT_MS) {
      stream.response.write(`event: alive\ndata: ${JSON.stringify({ atMs: this.#clock.wallMs() })}\n\n`);
      stream.writtenMs = nowMs;
    }
  }

  #delta(stream: Stream): MeshDelta | undefined {
    const { atMs, overview, matched, rows, device, isDeviceHidden } = this.#views.snapshot(stream.view, stream.viewer);
    const [before, delta]: [Stream['sent'], MeshDelta] = [stream.sent, { atMs }];
    stream.sent = new Map();
    const isNew = (key: string, value: unknown): boolean =>
      !stream.sent.has(key) && stream.sent.set(key, JSON.stringify(value)).get(key) !== before.get(key);
    if (isNew('overview', overview)) delta.overview = overview;
    if (isDeviceHidden && before.has(`row ${stream.view.device}`)) delta.isDeviceHidden = true;
    if (rows !== undefined && matched !== undefined) {
      const order = rows.map(({ id }) => id);
      const changed = rows.concat(device ?? []).filter((row) => isNew(`row ${row.id}`, row));
      if (isNew('matched', matched)) delta.matched = matched;
      if (isNew('order', order)) delta.order = order;
      if (changed.length > 0) delta.rows = changed;
    }
    return Object.keys(delta).length > 1 ? delta : undefined;
  }
}
