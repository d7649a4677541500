import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import {
  deviceMetaSchema,
  gapSchema,
  healthSchema,
  identityOf,
  isReadingFault,
  isShadowKind,
  linkGapSchema,
  type MeshTopic,
  meshTopic,
  parseMeshTopic,
  parseReading,
  parseSenml,
  parseShardTopic,
  type StampedReading,
  storedMetrics,
} from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';
import type { DeviceRegistry } from '../../devices/registry/index.ts';
import type { DedupIndex, ReadingKey, Tally } from '../accounting/index.ts';
import { type BufferRecord, encodeRecord, isCounted, type Readable, type RecentRecords } from '../buffer/index.ts';
import { type AppendEvents, Appending } from './appending.ts';
import { InFlight } from './in-flight.ts';
import { Turn } from './turn.ts';

/** Numbers below one millisecond in a stamp of nanoseconds. */
const TIE_BREAKS = 1_000_000;
const NOTHING_TO_WAIT_FOR = Promise.resolve();

export interface IntakeOptions {
  clock: Clock;
  /** The buffer; what is in it is safe. */
  log: DurableLog;
  /** Told of what is in the buffer. */
  recent?: Pick<RecentRecords, 'note'>;
  /** Throws when the buffer may not take more; then the message has to come again. */
  assertRoom?: () => void;
  dedupIndex: DedupIndex;
  tally: Tally;
  /** Told what devices say; may throw READING_SCHEMA. */
  registry: Pick<DeviceRegistry, 'noteAvailability' | 'noteMeta' | 'remove'> & {
    noteReading: (...args: Parameters<DeviceRegistry['noteReading']>) => void;
  };
  /** Told of each reading of the account once it is in the buffer. `keptMs`: when it came, if that was not now. */
  onTaken?: (reading: StampedReading, keptMs: number | undefined) => void;
  onDuplicate?: (site: string) => void;
  /** Whether the time is known by which stamps are judged. Left out: always. */
  knowsTime?: (() => boolean) | undefined;
  /** Told what was refused and why; the message is acknowledged all the same, since sending it again cannot help. */
  onRefused: (refused: { topic: string; payload: Uint8Array; error: LatticeError }) => void;
}

/**
 * Takes messages in: checks them, leaves out what came before, and puts the rest into the buffer. A message may be
 * acknowledged once `take` has resolved; when it rejects, the disk failed and the message has to come again. Readings that come in one turn of the
 * event loop share a promise.
 */
export class Intake {
  readonly #options: IntakeOptions;
  /** So that a duplicate is not acknowledged before the first of its kind is safe. */
  readonly #inFlight = new InFlight();
  readonly #events: AppendEvents = {
    appended: (appending, position) => this.#appended(appending, position),
    refused: ({ record, turn }, error) => {
      this.#landed(record);
      turn.fail(error);
    },
  };
  #turn: Turn | undefined;
  #takenPosition: number;
  #tieBreak = 0;
  readonly counters = { received: 0, refused: 0 };

  /** takenPosition: up to where the ledger has been fed from the log. */
  constructor(options: IntakeOptions, takenPosition: number) {
    this.#options = options;
    this.#takenPosition = takenPosition;
  }

  /** Every record of the log below this position is in the ledger. */
  get takenPosition(): number {
    return this.#takenPosition;
  }

  /** The log has a record there that the ledger knows of, since it is a copy or tells of what the ledger was told. */
  noteKnown(position: number): void {
    this.#takenPosition = Math.max(this.#takenPosition, position + 1);
  }

  /** `keptMs`: when it came, if that was not now, by the wall time of the mesh. */
  take(deliveredTopic: string, payload: Uint8Array, keptMs?: number): Promise<void> {
    const topic = parseShardTopic(deliveredTopic)?.topic ?? deliveredTopic;
    try {
      const parsed = parseMeshTopic(topic);
      if (parsed !== undefined) return this.#takeKind(parsed, payload, keptMs) ?? NOTHING_TO_WAIT_FOR;
      if (!topic.startsWith('mesh/')) return NOTHING_TO_WAIT_FOR;
      throw new LatticeError('TOPIC_INVALID', `${topic} is not a Lattice topic.`);
    } catch (error) {
      return this.#refuse(topic, payload, error);
    }
  }

  /** What is the sender's fault becomes a dead letter; anything else is thrown on. */
  async #refuse(topic: string, payload: Uint8Array, error: unknown): Promise<void> {
    if (!(error instanceof LatticeError) || !isReadingFault(error)) throw error;
    await this.#declareRefused(topic, payload, error);
    this.counters.refused++;
    this.#options.onRefused({ topic, payload, error });
  }

  /** The number of a refused reading is not missing: it came, and was dropped for a reason. */
  async #declareRefused(topic: string, payload: Uint8Array, error: LatticeError): Promise<void> {
    const source = parseMeshTopic(topic);
    const identity = source?.kind === 'state' ? identityOf(payload) : undefined;
    if (source === undefined || identity === undefined) return;
    const { site, device } = source;
    const { boot, seq } = identity;
    if (this.#options.dedupIndex.has({ site, device, boot, seq })) return;
    const gap = { boot, fromSeq: seq, toSeq: seq, cause: error.code };
    await this.#append({ type: 'gap', site, device, atMs: Math.round(this.#options.clock.wallMs()), gap });
  }

  #takeKind(topic: MeshTopic, payload: Uint8Array, keptMs: number | undefined): Promise<void> | undefined {
    const { kind } = topic;
    // Not kept: see gateway/devices/shadows.
    if (isShadowKind(kind)) return undefined;
    switch (kind) {
      case 'state':
        return this.#takeReading(topic, payload, keptMs);
      case 'backfill':
        return this.#takeBackfill(topic, payload, keptMs).then(() => {});
      case 'gap':
        return this.#append({
          type: 'gap',
          site: topic.site,
          device: topic.device,
          atMs: Math.round(keptMs ?? this.#options.clock.wallMs()),
          gap: parseWith(gapSchema, payload),
        });
      case 'health':
        return this.#takeHealth(topic, payload);
      case 'linkgap':
        return this.#takeLinkGap(topic, payload);
      case 'availability':
        this.#takeAvailability(topic, payload);
        return undefined;
      case 'meta':
        // An empty payload clears a retained message.
        if (payload.byteLength > 0) {
          this.#options.registry.noteMeta(topic.site, topic.device, parseWith(deviceMetaSchema, payload));
        }
        return undefined;
      case 'removed':
        this.#options.registry.remove(topic.site, topic.device);
        return undefined;
      case 'access':
      case 'cmd':
      case 'reply':
      case 'deadletter':
      case 'alert':
      case 'time':
      case 'now':
      case 'sync':
        return undefined;
    }
  }

  /** An empty payload clears the retained message of a node that is gone. */
  #takeHealth(topic: MeshTopic, payload: Uint8Array): Promise<void> | undefined {
    if (payload.byteLength === 0) return undefined;
    const health = parseWith(healthSchema, payload);
    if (health.node !== topic.device)
      throw new LatticeError('READING_SCHEMA', `The health report is for another node, ${health.node}.`);
    return this.#append({ type: 'health', site: topic.site, health });
  }

  #takeLinkGap(topic: MeshTopic, payload: Uint8Array): Promise<void> {
    const gap = parseWith(linkGapSchema, payload);
    if (gap.node !== topic.device)
      throw new LatticeError('READING_SCHEMA', `The gap report is for another node, ${gap.node}.`);
    return this.#append({ type: 'linkgap', site: topic.site, gap });
  }

  #takeAvailability(topic: MeshTopic, payload: Uint8Array): void {
    const text = Buffer.from(payload).toString('utf8');
    if (text === 'online' || text === 'offline') {
      this.#options.registry.noteAvailability(topic.site, topic.device, text);
    } else if (text !== '') {
      throw new LatticeError('READING_SCHEMA', 'availability is neither "online" nor "offline".');
    }
  }

  /** Each reading for itself, so that one that is refused costs no other. */
  #takeBackfill(topic: MeshTopic, payload: Uint8Array, keptMs: number | undefined): Promise<unknown> {
    const stateTopic = meshTopic(topic.site, topic.device, 'state');
    const takeOne = (json: unknown): Promise<void> => {
      const reading = Buffer.from(JSON.stringify(json));
      try {
        return this.#takeReading(topic, reading, keptMs, true);
      } catch (error) {
        return this.#refuse(stateTopic, reading, error);
      }
    };
    return Promise.all(parseSenml(payload, keptMs ?? this.#options.clock.wallMs()).map(takeOne));
  }

  #takeReading(
    { site, device }: MeshTopic,
    payload: Uint8Array,
    keptMs: number | undefined,
    isLate = false,
  ): Promise<void> {
    const receivedMs = keptMs ?? this.#options.clock.wallMs();
    this.counters.received++;
    const latestMs = this.#latestMs(keptMs, receivedMs);
    const { tsMs = receivedMs, unavailable, seq, boot, timeQuality, metrics } = parseReading(payload, latestMs);
    // Stamped on receipt and without a number, nothing else tells two readings of one millisecond apart.
    const tieBreak = timeQuality === 'none' && seq === undefined ? this.#nextTieBreak() : undefined;
    const reading: StampedReading = { site, device, boot, seq, tsMs: Math.round(tsMs), timeQuality, tieBreak, metrics };
    // What waited is no news of how things are.
    const isLive = !isLate && keptMs === undefined;
    this.#options.registry.noteReading(reading, isLate ? reading.tsMs : receivedMs, unavailable, { isLive });
    if (unavailable !== undefined) reading.metrics = storedMetrics({ metrics, unavailable });
    const record: Readable = { type: 'reading', reading };
    const key = keyOf(reading);
    return key === undefined ? this.#append(record, keptMs) : this.#takeOnce(key, record, keptMs);
  }

  /** No right stamp is later. What is refused is acknowledged and lost, so who does not know the time yet, as after a start, refuses no stamp. */
  #latestMs(keptMs: number | undefined, receivedMs: number): number {
    const { clock, knowsTime } = this.#options;
    if (knowsTime?.() === false) return Number.POSITIVE_INFINITY;
    // It may have been kept before the time was known.
    return keptMs === undefined ? receivedMs : Math.max(keptMs, clock.wallMs());
  }

  #nextTieBreak(): number {
    this.#tieBreak = (this.#tieBreak + 1) % TIE_BREAKS;
    return this.#tieBreak;
  }

  #takeOnce(key: ReadingKey, record: Readable, keptMs: number | undefined): Promise<void> {
    const underWay = this.#inFlight.find(key);
    if (underWay !== undefined) return underWay.then(() => this.#noteDuplicate(key.site));
    if (!this.#options.dedupIndex.has(key)) return this.#append(record, keptMs, key);
    this.#noteDuplicate(key.site);
    return NOTHING_TO_WAIT_FOR;
  }

  #noteDuplicate(site: string): void {
    this.#options.dedupIndex.countDuplicate();
    this.#options.onDuplicate?.(site);
  }

  /** `key`: of a reading that may come again meanwhile. Throws when there is no room. */
  #append(record: Readable, keptMs?: number, key?: ReadingKey): Promise<void> {
    this.#options.assertRoom?.();
    const bytes = encodeRecord(record);
    const turn = this.#currentTurn();
    turn.begin();
    if (key !== undefined) this.#inFlight.add(key, turn.isDurable);
    this.#options.log.appendFor(new Appending(record, bytes.length, keptMs, turn, this.#events), bytes);
    return turn.isDurable;
  }

  #currentTurn(): Turn {
    if (this.#turn !== undefined) return this.#turn;
    const turn = new Turn();
    this.#turn = turn;
    queueMicrotask(() => {
      this.#turn = undefined;
      turn.end();
    });
    return turn;
  }

  #appended({ record, bytes, keptMs, turn }: Appending, position: number): void {
    this.#landed(record);
    try {
      this.#options.recent?.note(position, record, bytes);
      noteRecord(this.#options, record);
      if (isCounted(record)) this.#options.onTaken?.(record.reading, keptMs);
      this.noteKnown(position);
      turn.done();
    } catch (error) {
      turn.fail(error);
    }
  }

  #landed(record: Readable): void {
    const key = record.type === 'reading' ? keyOf(record.reading) : undefined;
    if (key !== undefined) this.#inFlight.delete(key);
  }
}

/** Feeds one record of the log to the account; also when the log is read again at a start. */
export function noteRecord(
  { dedupIndex, tally }: { dedupIndex: DedupIndex; tally: Tally },
  record: BufferRecord,
): void {
  if (record.type === 'gap') {
    const { site, device, gap } = record;
    dedupIndex.declareDropped({ site, device, boot: gap.boot }, gap.fromSeq, gap.toSeq);
  } else if (isCounted(record)) {
    const key = keyOf(record.reading);
    if (key === undefined) tally.takeUnnumbered();
    else dedupIndex.take(key);
  }
}

/** Undefined for a reading without a number. */
export function keyOf(reading: StampedReading): ReadingKey | undefined {
  // What a key has a reading with a number has too: no need for another object for each.
  return reading.boot === undefined || reading.seq === undefined ? undefined : (reading as ReadingKey);
}

function parseWith<T>(schema: { parse: (value: unknown) => T }, payload: Uint8Array): T {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(payload).toString('utf8'));
  } catch (cause) {
    throw new LatticeError('READING_NOT_JSON', `${messageOf(cause)}.`, { cause });
  }
  try {
    return schema.parse(json);
  } catch (cause) {
    throw new LatticeError('READING_SCHEMA', `${messageOf(cause)}`, { cause });
  }
}
