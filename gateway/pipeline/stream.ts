import { type Clock, delay, waitAtMost } from '../../core/base/time/index.ts';
import { fnv1a, type StreamVia, streamTopic, TIME_QUALITIES } from '../../core/protocol/index.ts';
import { Column, DeviceRow, FLAGS, NONE, type ReadingBatch, type Shape } from '../series/index.ts';

/** Limit on the payloads that wait for the broker. Further readings are stored, but left out of the stream and counted. */
const QUEUE_CHARS_MAX = 16 * 1_024 * 1_024;
/** Publishes in flight. They share one sync of the broker's journal. */
const WINDOW = 500;
/** The queue holds back the feed's cursors, and a broker with a full disk needs those to free space, so retries must end. */
const ATTEMPTS_MAX = 3;
const RETRY_MS = 250;
const DRAIN_MS = 2_000;
const RECENT_MAX = 256;
const RECENT = new Column<DeviceRow, number[]>(DeviceRow);

export interface ReadingStreamOptions {
  clock: Clock;
  /** Whether any client subscribes to the stream. Undefined until the gateway's broker has said so on this connection. */
  isSubscribed: () => boolean | undefined;
  /** False if this device's readings are certainly not needed. */
  isWanted: (site: string, topic: string) => boolean;
  /** The name in a device's login and topics, which a rename does not change. */
  ownName: (site: string, device: string) => string;
  /** QoS 1; resolves once the broker has the message. */
  publish: (topic: string, payload: string) => Promise<void>;
}

interface Entry {
  topic: string;
  payload: string;
  position: number;
  attempts: number;
  /** Set from the start of an attempt until its outcome is counted. */
  outcome?: Promise<'published' | 'failed' | 'unwanted'> | undefined;
}

const outcomesOf = (entries: readonly Entry[]) => Promise.all(entries.map(({ outcome }) => outcome));

/** Publishes buffered readings on `$readings/{site}/{device}`, in order, without ever blocking ingestion. */
export class ReadingStream {
  readonly #options: ReadingStreamOptions;
  readonly #queue: Entry[] = [];
  readonly #counts = { published: 0, dropped: 0 };
  readonly #stopped = new AbortController();
  #chars = 0;
  #sending: Promise<void> | undefined;
  #isBackingOff = false;

  constructor(options: ReadingStreamOptions) {
    this.#options = options;
  }

  /** The broker has the readings below this buffer position. After a crash, later ones must be read from the feed again. */
  get position(): number {
    return this.#queue[0]?.position ?? Number.POSITIVE_INFINITY;
  }

  /** Undefined while the stream has not been used. */
  status(): { published: number; queued: number; dropped: number } | undefined {
    const { published, dropped } = this.#counts;
    const queued = this.#queue.length;
    return published + queued + dropped === 0 ? undefined : { published, queued, dropped };
  }

  /** Takes readings that were just buffered, the last of them at `position`. */
  note(batch: ReadingBatch, from: number, to: number, position: number): void {
    if (this.#options.isSubscribed() === false) return;
    for (let index = from; index < to; index++) {
      const { device } = batch.shapes[index] as Shape;
      const topic = streamTopic(device.site, device.device);
      if (device.isProbe || !this.#options.isWanted(device.site, topic)) continue;
      const payload = payloadOf(batch, index, this.#options.ownName(device.site, device.device));
      if (isRetry(batch, index, payload)) continue;
      if (this.#chars + payload.length > QUEUE_CHARS_MAX) {
        this.#counts.dropped++;
        continue;
      }
      this.#chars += payload.length;
      this.#queue.push({ topic, payload, position, attempts: 0 });
    }
    if (this.#queue.length === 0) return;
    // A new reading does not wait for the PUBACKs of earlier ones, which the broker delays to share a sync.
    if (this.#sending === undefined) this.#sending = this.#send();
    else if (!this.#isBackingOff) this.#fillWindow();
  }

  /** Call before closing the broker connection, so that a restart repeats nothing. */
  async stop(): Promise<void> {
    if (this.#sending !== undefined && !this.#stopped.signal.aborted)
      await waitAtMost(this.#options.clock, DRAIN_MS, this.#sending);
    this.#stopped.abort();
  }

  /** Publishes the first entries, unless they are in flight, and returns them. */
  #fillWindow(): Entry[] {
    const { isSubscribed, publish } = this.#options;
    const isWanted = isSubscribed();
    const window = isWanted === undefined ? [] : this.#queue.slice(0, WINDOW);
    for (const entry of window)
      entry.outcome ??= isWanted
        ? publish(entry.topic, entry.payload).then(
            () => 'published',
            () => 'failed',
          )
        : Promise.resolve('unwanted');
    return window;
  }

  async #send(): Promise<void> {
    const { signal } = this.#stopped;
    do {
      let window = this.#fillWindow();
      const isUnknown = window.length === 0;
      let outcomes = await outcomesOf(window);
      if (outcomes.includes('failed') || isUnknown) {
        // The entries that were published meanwhile may have failed too, and must be retried before newer ones.
        this.#isBackingOff = true;
        window = this.#queue.slice(0, WINDOW).filter(({ outcome }) => outcome !== undefined);
        outcomes = await outcomesOf(window);
      }
      const again = window.filter((entry, at) => {
        const outcome = outcomes[at];
        entry.outcome = undefined;
        if (outcome === 'failed' && (++entry.attempts < ATTEMPTS_MAX || signal.aborted)) return true;
        if (outcome !== 'unwanted') this.#counts[outcome === 'failed' ? 'dropped' : 'published']++;
        this.#chars -= entry.payload.length;
        return false;
      });
      this.#queue.splice(0, window.length, ...again);
      this.#isBackingOff = again.length > 0 || isUnknown;
      if (this.#isBackingOff) await delay(this.#options.clock, RETRY_MS, signal);
      this.#isBackingOff = false;
    } while (this.#queue.length > 0 && !signal.aborted);
    this.#sending = undefined;
  }
}

/**
 * A metric's key in the JSON payload. Appends `.value` if the name is a reserved key, so that a metric cannot replace metadata such as the
 * timestamp (`ts`) or the device name by which brokers apply ACLs (`_original`).
 */
const keyOf = (name: string): string => (/^(?:ts|seq|boot|tq|_via|_original)$/.test(name) ? `${name}.value` : name);

function payloadOf(batch: ReadingBatch, index: number, ownName: string): string {
  const { device, series, metricCount, unavailable = [] } = batch.shapes[index] as Shape;
  const json: Record<string, unknown> = { ts: batch.tsMs[index] };
  if (batch.seq[index] !== NONE) json['seq'] = batch.seq[index];
  if (batch.boot[index] !== NONE) json['boot'] = batch.strings[batch.boot[index] as number];
  json['tq'] = TIME_QUALITIES[batch.timeQuality[index] as number];
  for (let field = 0; field < metricCount; field++) json[keyOf(series[field]!.name)] = batch.value(index, field);
  for (const name of unavailable) json[keyOf(name)] = null;
  json['_via'] = viaOf(batch, index);
  // Must be last: brokers read it from there to apply ACLs.
  if (ownName !== device.device) json['_original'] = ownName;
  return JSON.stringify(json);
}

function viaOf(batch: ReadingBatch, index: number): StreamVia | undefined {
  if (batch.has(index, FLAGS.foreign)) return 'decoder';
  if (!batch.has(index, FLAGS.offState)) return undefined;
  return batch.has(index, FLAGS.history) ? 'backfill' : 'metric';
}

/** A retry with a timestamp but no boot id is not dropped at ingestion: it overwrites its own point, which is not a new reading. */
function isRetry(batch: ReadingBatch, index: number, payload: string): boolean {
  if (batch.tieBreak[index] !== NONE || batch.boot[index] !== NONE) return false;
  const { device } = batch.shapes[index] as Shape;
  const recent = RECENT.get(device) ?? RECENT.set(device, [] as number[]);
  // 52 bits: the payload's hash, and the low bits of its timestamp.
  const digest = fnv1a(payload) * 2 ** 20 + ((batch.tsMs[index] as number) % 2 ** 20);
  if (recent.includes(digest)) return true;
  if (recent.push(digest) > RECENT_MAX) recent.shift();
  return false;
}
