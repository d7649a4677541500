import type { ServerResponse } from 'node:http';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { Viewer, Views } from '../feed/views.ts';
import type { DeviceTable } from '../model/devices.ts';
import type { DeviceRow, DeviceView, MeshDelta } from '../model/types.ts';

/** Two deltas per second at most. */
const TICK_MS = 500;
/** Computing an update reads every device, so with more devices than this, updates are sent less often than every tick. */
const DEVICES_PER_TICK = 30_000;
export const STREAMS_MAX = 64;
/** A stream with this much unread data is paused; after STALLED_MS_MAX it is closed and the page reconnects. */
const UNREAD_BYTES_MAX = 1024 * 1024;
const STALLED_MS_MAX = 30_000;
/**
 * The heartbeat interval. Heartbeats keep proxies from closing an idle stream. If none arrive, the page can tell that a proxy is buffering
 * the stream.
 */
const HEARTBEAT_MS = 2_000;
/** How often device states are rechecked, since a device can turn silent without any event. */
const RECHECK_MS = 2_000;

export interface StreamView extends DeviceView, Viewer {
  /** A device whose charts are open; sent even if it is not in the list. */
  device: string | undefined;
}

interface Stream {
  response: ServerResponse;
  view: StreamView;
  revision: number;
  overviewJson: string;
  orderKey: string;
  matched: number;
  states: Map<string, string>;
  checkedMs: number;
  writtenMs: number;
}

/** Sends deltas to open pages as server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html). */
export class StreamHub {
  readonly #devices: DeviceTable;
  readonly #views: Views;
  readonly #clock: Clock;
  readonly #streams = new Set<Stream>();
  #timer: Timer | undefined;
  #ticks = 0;

  constructor(devices: DeviceTable, views: Views, clock: Clock) {
    this.#devices = devices;
    this.#views = views;
    this.#clock = clock;
  }

  stop(): void {
    this.#timer?.cancel();
    for (const { response } of this.#streams) response.destroy();
    this.#streams.clear();
  }

  /** Streams until the client disconnects. The headers must not have been sent. */
  open(response: ServerResponse, view: StreamView, headers: Record<string, string>): void {
    // Skips a client that disconnected during the password check: it emits no further `close`, and would leak its stream slot.
    if (response.destroyed) return;
    response.writeHead(200, { ...headers, 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' });
    const stream: Stream = {
      response,
      view,
      revision: -1,
      overviewJson: '',
      orderKey: '',
      matched: -1,
      states: new Map(),
      checkedMs: Number.NEGATIVE_INFINITY,
      writtenMs: this.#clock.monotonicMs(),
    };
    this.#streams.add(stream);
    this.#timer ??= repeat(this.#clock, TICK_MS, () => this.#tickAll());
    response.on('close', () => this.#streams.delete(stream));
    response.on('error', () => this.#streams.delete(stream));
    response.write('retry: 1000\n\n');
    this.#tick(stream);
  }

  #tickAll(): void {
    const isDue = ++this.#ticks % Math.ceil((this.#devices.size + 1) / DEVICES_PER_TICK) === 0;
    for (const stream of this.#streams) this.#tick(stream, isDue);
    if (this.#streams.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #tick(stream: Stream, isDeltaDue = true): void {
    const nowMs = this.#clock.monotonicMs();
    if (stream.response.writableLength > UNREAD_BYTES_MAX) {
      if (nowMs - stream.writtenMs > STALLED_MS_MAX) stream.response.destroy();
      return;
    }
    const delta = isDeltaDue ? this.#delta(stream) : undefined;
    if (delta !== undefined) {
      stream.response.write(`event: mesh\ndata: ${JSON.stringify(delta)}\n\n`);
      stream.writtenMs = nowMs;
    } else if (nowMs - stream.writtenMs >= HEARTBEAT_MS) {
      stream.response.write(`event: alive\ndata: ${JSON.stringify({ atMs: this.#clock.wallMs() })}\n\n`);
      stream.writtenMs = nowMs;
    }
  }

  #delta(stream: Stream): MeshDelta | undefined {
    const now = { wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() };
    const delta: MeshDelta = { atMs: now.wallMs };
    const { device, sees } = stream.view;
    const overview = this.#views.overview(stream.view, stream.view);
    const overviewJson = JSON.stringify(overview);
    if (overviewJson !== stream.overviewJson) {
      stream.overviewJson = overviewJson;
      delta.overview = overview;
    }
    const devices = this.#devices;
    // `sees` is set for a user who may see only some devices. That user's list is always recomputed, since which devices are visible can
    // change while `devices.revision`, the table's change counter, stays the same.
    if (sees || devices.revision !== stream.revision || now.monotonicMs - stream.checkedMs >= RECHECK_MS) {
      const list = this.#views.list(stream.view, stream.view);
      if (list.matched !== stream.matched) delta.matched = list.matched;
      const orderKey = list.rows.map(({ id }) => id).join('\n');
      if (orderKey !== stream.orderKey || stream.revision < 0) delta.order = list.rows.map(({ id }) => id);
      const open = device === undefined ? undefined : devices.row(device, now, sees);
      if (device !== undefined && stream.states.has(device) && sees?.(device) === false) delta.isDeviceHidden = true;
      const rows = open === undefined || list.rows.some(({ id }) => id === open.id) ? list.rows : [...list.rows, open];
      const changed = rows.filter((row) => this.#isNew(stream, row));
      if (changed.length > 0) delta.rows = changed;
      stream.matched = list.matched;
      stream.orderKey = orderKey;
      stream.states = new Map(rows.map((row) => [row.id, stateOf(row)]));
      stream.revision = devices.revision;
      stream.checkedMs = now.monotonicMs;
      this.#views.keep(stream.view, stream.view, [...stream.states.keys()]);
    }
    return Object.keys(delta).length > 1 ? delta : undefined;
  }

  /** Whether the row is new to this stream or has changed since it was sent. */
  #isNew(stream: Stream, row: DeviceRow): boolean {
    return stream.states.get(row.id) !== stateOf(row) || this.#devices.revisionOf(row.id) > stream.revision;
  }
}

/**
 * Returns a key for detecting the changes of a row that the device table's change counter misses. The state changes as time passes. The
 * number of values changes when the user gains or loses access to a device from which one of the row's metrics is computed.
 */
function stateOf({ state, values }: DeviceRow): string {
  return `${state} ${Object.keys(values).length}`;
}
