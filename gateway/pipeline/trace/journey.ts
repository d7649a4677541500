import { ERROR_CODES } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { clip } from '../../../core/inputs/trace/index.ts';
import type { Sighting, StampedReading, TraceHop } from '../../../core/protocol/index.ts';
import type { Readable, Span } from '../buffer/index.ts';
import type { DecodedMessage } from '../ingest/index.ts';
import type { TargetStatus } from '../replication/index.ts';

interface JourneyOptions {
  gateway: string;
  clock: Clock;
  storesOf: (record: Readable) => string[];
}

export interface PipelineState {
  stores: readonly TargetStatus[];
  bufferFault: Pick<TraceHop, 'code' | 'detail'> | undefined;
}

interface StoreProgress {
  /** Buffer positions that the store has yet to accept. */
  pending: Set<number>;
  atMs?: number;
  rejection?: string;
}

/** One traced message on its way through a gateway. A hop is passed once all of the message's readings have passed it. */
export class Journey {
  readonly readings: number;
  readonly #message: Omit<Sighting, 'hops'>;
  readonly #options: JourneyOptions;
  readonly #hops: TraceHop[];
  readonly #unbuffered: Set<Readable>;
  /** Identifies the readings by content, since a store's rejection may refer to a copy that was read back from disk. */
  readonly #keys: Set<string>;
  readonly #stores = new Map<string, StoreProgress>();
  #bufferedMs: number | undefined;
  #droppedMs: number | undefined;

  constructor(message: Omit<Sighting, 'hops'>, decoded: DecodedMessage, options: JourneyOptions) {
    this.#message = message;
    this.#options = options;
    this.#unbuffered = new Set(decoded.records.filter(({ type }) => type === 'reading'));
    const readings = decoded.records.flatMap((record) => (record.type === 'reading' ? record.reading : []));
    this.readings = readings.length;
    this.#keys = new Set(readings.map(keyOf));
    const at = { node: options.gateway, atMs: this.#nowMs() };
    this.#hops = [
      { hop: 'gateway', ...at, state: 'passed', detail: `fetched from shard ${message.shard}` },
      ...decoderHops(readings, decoded).map((result): TraceHop => ({ hop: 'decoder', ...at, ...result })),
    ];
  }

  get isSettled(): boolean {
    return this.#unbuffered.size === 0 && [...this.#stores.values()].every(({ pending }) => pending.size === 0);
  }

  buffered(record: Readable, position: number): void {
    if (!this.#unbuffered.delete(record)) return;
    if (this.#unbuffered.size === 0) this.#bufferedMs = this.#nowMs();
    for (const store of this.#options.storesOf(record)) {
      const progress = this.#stores.getOrInsertComputed(store, () => ({ pending: new Set() }));
      progress.pending.add(position);
    }
  }

  copied(store: string, { from, to }: Span): void {
    const progress = this.#stores.get(store);
    if (progress === undefined) return;
    for (const position of progress.pending) {
      if (from <= position && position < to && progress.pending.delete(position)) progress.atMs = this.#nowMs();
    }
  }

  rejected(store: string, reading: StampedReading, reason: string): void {
    const progress = this.#stores.get(store);
    if (progress?.pending.size && this.#keys.has(keyOf(reading))) progress.rejection = clip(reason);
  }

  dropped(position: number): void {
    if ([...this.#stores.values()].some(({ pending }) => pending.has(position))) this.#droppedMs = this.#nowMs();
  }

  sighting(state: PipelineState): Sighting {
    return { ...this.#message, hops: [...this.#hops, ...(this.readings === 0 ? [] : this.#laterHops(state))] };
  }

  #laterHops({ stores, bufferFault }: PipelineState): TraceHop[] {
    const buffer = { hop: 'buffer', node: this.#options.gateway } as const;
    if (this.#droppedMs !== undefined) {
      const { what: detail } = ERROR_CODES.BUFFER_BOUND;
      return [{ ...buffer, atMs: this.#droppedMs, state: 'stopped', code: 'BUFFER_BOUND', detail }];
    }
    if (this.#bufferedMs === undefined)
      return [{ ...buffer, state: 'waiting', detail: 'Not yet in the buffer.', ...bufferFault }];
    return [
      { ...buffer, atMs: this.#bufferedMs, state: 'passed', detail: 'buffered' },
      ...Array.from(this.#stores, ([name, progress]) =>
        storeHop(
          name,
          progress,
          stores.find((store) => store.name === name),
        ),
      ),
    ];
  }

  #nowMs(): number {
    return Math.floor(this.#options.clock.wallMs());
  }
}

function decoderHops(
  readings: readonly StampedReading[],
  { refusals, duplicates }: DecodedMessage,
): Pick<TraceHop, 'state' | 'code' | 'detail'>[] {
  const total = readings.length + refusals.length + duplicates.length;
  if (total === 0) return [{ state: 'ignored', detail: 'valid, but holds no reading' }];
  const share = ({ length }: readonly unknown[]): string => (total > 1 ? `${length} of ${total} readings: ` : '');
  const results: ReturnType<typeof decoderHops> = [];
  const [[reading], [refusal], [duplicate]] = [readings, refusals, duplicates];
  if (reading !== undefined) {
    const detail = `${share(readings)}${Object.keys(reading.metrics).join(', ') || 'no values'} of ${reading.device}`;
    results.push({ state: 'passed', detail: clip(detail) });
  }
  if (refusal !== undefined) {
    const { code, message } = refusal.error;
    results.push({ state: 'stopped', code, detail: clip(`${share(refusals)}${message}`) });
  }
  if (duplicate !== undefined) {
    const detail = `${share(duplicates)}The device has already sent boot ${duplicate.boot}, seq ${duplicate.seq}.`;
    results.push({ state: 'stopped', code: 'DUPLICATE', detail });
  }
  return results;
}

function storeHop(
  node: string,
  { pending, atMs, rejection }: StoreProgress,
  status: TargetStatus | undefined,
): TraceHop {
  const at = { hop: 'store', node } as const;
  if (pending.size > 0 && status?.isUp === false) {
    const detail = clip(`The store is down; the reading stays in the buffer. ${status.fault?.reason ?? ''}`);
    return { ...at, state: 'waiting', code: status.fault?.code ?? 'STORE_UNREACHABLE', detail };
  }
  if (pending.size > 0) return { ...at, state: 'waiting', detail: `The store is ${status?.behind} records behind.` };
  if (rejection !== undefined) return { ...at, atMs, state: 'stopped', code: 'STORE_REJECTED', detail: rejection };
  return { ...at, atMs, state: 'passed', detail: 'written' };
}

function keyOf({ site, device, tsMs, seq, tieBreak }: StampedReading): string {
  return `${site}/${device}/${tsMs}/${seq}/${tieBreak}`;
}
