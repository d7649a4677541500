import { LatticeError, messageOf } from '../../../core/errors/index.ts';
import {
  deviceKey,
  deviceMetaSchema,
  gapSchema,
  healthSchema,
  identityOf,
  isProbe,
  linkGapSchema,
  type MeshTopic,
  meshTopic,
  parseMeshTopic,
  parseReading,
  parseSenml,
  type StampedReading,
  storedMetrics,
} from '../../../core/protocol/index.ts';
import type { DeviceRegistry } from '../../devices/registry/index.ts';
import type { DedupIndex, Outcomes } from '../accounting/index.ts';
import type { Readable } from '../buffer/index.ts';
import { Classifier, keyOf, type Verdict } from './classifier.ts';

/** A message with its time and identity, which alone decide its points. */
export interface Arrival {
  topic: string;
  payload: Uint8Array;
  receivedMs: number;
  /** The sub-millisecond digits for a reading without a timestamp, modulo 1,000,000. */
  tieBreak: number;
  /** Whether it shows the device's present state, even if the clock was set back. */
  isLive: boolean;
  /** Whether another gateway owned the shard when it was received. */
  isInherited: boolean;
  mayBeReplay: boolean;
  /** Where its outcomes are counted; undefined for a message from outside the feed. */
  counts: Outcomes | undefined;
}

export interface Refusal extends Pick<Arrival, 'topic' | 'payload' | 'receivedMs' | 'tieBreak'> {
  error: LatticeError;
  /** Whether it counts as a rejected reading. */
  isCounted: boolean;
}

export interface DecodedRecord {
  record: Readable;
  /** The receive time of an inherited message. */
  keptMs?: number | undefined;
}

export interface Decoded {
  records: DecodedRecord[];
  refusals: Refusal[];
}

export interface DecoderOptions {
  dedupIndex: DedupIndex;
  /** Receives the devices' live state; may throw READING_SCHEMA. */
  registry: Pick<DeviceRegistry, 'noteAvailability' | 'noteMeta' | 'remove'> & {
    noteReading: (...args: Parameters<DeviceRegistry['noteReading']>) => void;
  };
  onRepeated?: (reading: StampedReading, verdict: 'duplicate' | 'overwrite') => void;
}

const TIE_BREAKS = 1_000_000;
/** Spreads the readings of a backfill message, so that they do not meet those of the next 100 messages. */
const BACKFILL_STRIDE = 101;
const REMOVALS_MAX = 1_000;

/** Turns messages into buffer records and refusals, and updates the devices' live state. */
export class Decoder {
  readonly classifier: Classifier;
  readonly counters = { received: 0, refused: 0 };
  readonly #options: DecoderOptions;
  /** Another broker's feed may still bring earlier readings of a removed device. */
  readonly #removedMs = new Map<string, number>();
  #decoded: Decoded = { records: [], refusals: [] };
  #nowMs = 0;

  constructor(options: DecoderOptions) {
    this.#options = options;
    this.classifier = new Classifier(options.dedupIndex);
  }

  /** A timestamp is in the future if it is ahead of both `nowMs` and the receive time, since the broker's clock may be behind. */
  decode(arrivals: readonly Arrival[], nowMs: number): Decoded {
    const decoded: Decoded = { records: [], refusals: [] };
    this.#decoded = decoded;
    this.#nowMs = nowMs;
    for (const arrival of arrivals) this.#decodeOne(arrival, false);
    return decoded;
  }

  #decodeOne(arrival: Arrival, isBackfill: boolean): void {
    const topic = parseMeshTopic(arrival.topic);
    try {
      if (topic === undefined) throw new LatticeError('TOPIC_INVALID', `${arrival.topic} is not a Lattice topic.`);
      if (topic.kind === 'state') this.#decodeReading(topic, arrival, isBackfill);
      else this.#decodeOther(topic, arrival);
    } catch (error) {
      // Any failure rejects the message: a retry would fail again and block its broker's feed.
      const fault =
        error instanceof LatticeError ? error : new LatticeError('READING_SCHEMA', messageOf(error), { cause: error });
      this.#refuse(topic, arrival, fault);
    }
  }

  #refuse(source: MeshTopic | undefined, arrival: Arrival, error: LatticeError): void {
    const { topic, payload, receivedMs, tieBreak, counts } = arrival;
    this.counters.refused++;
    if (counts !== undefined) counts.rejected++;
    this.#decoded.refusals.push({ topic, payload, receivedMs, tieBreak, error, isCounted: counts !== undefined });
    const identity = source?.kind === 'state' ? identityOf(payload) : undefined;
    if (source === undefined || identity === undefined) return;
    const { site, device } = source;
    const { boot, seq } = identity;
    if (this.#options.dedupIndex.has({ site, device, boot, seq })) return;
    // The sequence number of a rejected reading is not missing.
    const gap = { boot, fromSeq: seq, toSeq: seq, cause: error.code };
    this.#decoded.records.push({ record: { type: 'gap', site, device, atMs: receivedMs, gap } });
  }

  #decodeOther(topic: MeshTopic, arrival: Arrival): void {
    const { site, device } = topic;
    const { payload, receivedMs } = arrival;
    const { registry } = this.#options;
    switch (topic.kind) {
      case 'backfill':
        this.#decodeBackfill(topic, arrival);
        return;
      case 'availability': {
        const text = Buffer.from(payload).toString('utf8');
        if (text === 'online' || text === 'offline') registry.noteAvailability(site, device, text);
        else if (text !== '')
          throw new LatticeError('READING_SCHEMA', 'availability is neither "online" nor "offline".');
        return;
      }
      case 'meta':
        // An empty payload clears a retained message.
        if (payload.byteLength > 0) registry.noteMeta(site, device, parseWith(deviceMetaSchema, payload));
        return;
      case 'removed':
        if (this.#removedMs.size >= REMOVALS_MAX) this.#removedMs.clear();
        this.#removedMs.set(deviceKey(site, device), receivedMs);
        registry.remove(site, device);
        return;
      default: {
        const record = reportOf(topic, arrival);
        if (record !== undefined) this.#decoded.records.push({ record });
      }
    }
  }

  /** One by one, so that a rejected reading costs no other. */
  #decodeBackfill({ site, device }: MeshTopic, arrival: Arrival): void {
    const topic = meshTopic(site, device, 'state');
    for (const [index, json] of parseSenml(arrival.payload, arrival.receivedMs).entries()) {
      const tieBreak = arrival.tieBreak + index * BACKFILL_STRIDE;
      this.#decodeOne({ ...arrival, topic, payload: Buffer.from(JSON.stringify(json)), tieBreak, isLive: false }, true);
    }
  }

  #decodeReading({ site, device }: MeshTopic, arrival: Arrival, isBackfill: boolean): void {
    const { payload, receivedMs, counts } = arrival;
    this.counters.received++;
    const parsed = parseReading(payload, Math.max(receivedMs, this.#nowMs));
    const { tsMs = receivedMs, unavailable, seq, boot, timeQuality, metrics } = parsed;
    const tieBreak =
      parsed.tsMs === undefined || (timeQuality === 'none' && seq === undefined)
        ? arrival.tieBreak % TIE_BREAKS
        : undefined;
    const reading: StampedReading = {
      site,
      device,
      boot,
      seq,
      tsMs,
      timeQuality,
      tieBreak,
      metrics,
      isPlain: undefined,
    };
    if (this.#removedMs.size === 0 || receivedMs >= (this.#removedMs.get(deviceKey(site, device)) ?? 0)) {
      this.#options.registry.noteReading(reading, isBackfill ? tsMs : receivedMs, unavailable, arrival);
    }
    if (unavailable !== undefined) reading.metrics = storedMetrics(parsed);
    const verdict = this.classifier.classify(reading, arrival.mayBeReplay);
    if (counts !== undefined && !isProbe(device)) count(counts, reading, verdict);
    if (verdict === 'duplicate' || verdict === 'overwrite') this.#options.onRepeated?.(reading, verdict);
    if (verdict === 'duplicate') this.#options.dedupIndex.countDuplicate();
    else this.#decoded.records.push({ record: { type: 'reading', reading }, keptMs: keptMsOf(arrival) });
  }
}

function keptMsOf({ isInherited, receivedMs }: Arrival): number | undefined {
  return isInherited ? receivedMs : undefined;
}

/** Also marks the reading as plain if only these counts track it. */
function count(counts: Outcomes, reading: StampedReading, verdict: Verdict): void {
  if (verdict === 'duplicate') {
    counts.duplicates++;
    return;
  }
  counts.stored++;
  if (verdict === 'overwrite') counts.overwritten++;
  if (verdict !== 'renumbered' && keyOf(reading) !== undefined) return;
  reading.isPlain = true;
  counts.plain++;
}

/** The record of a gap or health report; undefined for messages that are not stored. */
function reportOf({ site, device, kind }: MeshTopic, { payload, receivedMs }: Arrival): Readable | undefined {
  const own = <T extends { node: string }>(report: T, name: string): T => {
    if (report.node === device) return report;
    throw new LatticeError('READING_SCHEMA', `The ${name} report is for another node, ${report.node}.`);
  };
  if (kind === 'gap') return { type: 'gap', site, device, atMs: receivedMs, gap: parseWith(gapSchema, payload) };
  if (kind === 'linkgap') return { type: 'linkgap', site, gap: own(parseWith(linkGapSchema, payload), 'gap') };
  if (kind !== 'health' || payload.byteLength === 0) return undefined;
  return { type: 'health', site, health: own(parseWith(healthSchema, payload), 'health') };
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
