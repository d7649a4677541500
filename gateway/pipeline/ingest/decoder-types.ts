import type { LatticeError } from '../../../core/base/errors/index.ts';
import type { RuledMessage } from '../../../core/inputs/index.ts';
import type {
  BrokerHealth,
  ClockEra,
  DecodeOptions,
  DeviceUpdate,
  InputMessage,
  MemoryLoss,
  StampedReading,
} from '../../../core/protocol/index.ts';
import type { DeviceRegistry } from '../../devices/registry/index.ts';
import type { ReadingBatch, SeriesTable, Stage } from '../../series/index.ts';
import type { DedupIndex, Outcomes } from '../accounting/index.ts';
import type { Readable } from '../buffer/index.ts';
import type { EditFilter } from '../edit-filter.ts';
import type { Taken } from '../retime/index.ts';
import type { Appendable } from './appender.ts';
import type { CrashGuard } from './crash-guard.ts';
import type { NameClaims } from './name-claims.ts';
import type { ScratchStore } from './scratch-store.ts';

export type Source = Pick<DeviceUpdate, 'site' | 'device'>;

/** A message with the details of its arrival. Its points depend on these, not on when it is decoded, so a replay gives the same points. */
export interface Arrival extends RuledMessage {
  /** When the message reached its first broker, which may be long before it came over a bridge. Default: `receivedMs`. */
  firstMs?: number | undefined;
  /** The shard of the broker's feed on which the message arrived. */
  shard?: number;
  /** The broker whose feed brought it. */
  origin?: string;
  /** The clock era (the period between two clock steps) of `receivedMs`; undefined if the broker's clock is trusted. */
  era?: ClockEra | undefined;
  /** The id of the last edit (deletion, rename or merge) before the message arrived. Default: the latest one. */
  afterEdit?: string | undefined;
  /**
   * A reading without a timestamp is stored at its receive time, with this number modulo 1,000,000 as the sub-millisecond digits. That
   * keeps readings from the same millisecond from overwriting each other.
   */
  tieBreak: number;
  /**
   * Whether the message is recent rather than from a backlog. A recent message replaces the device's latest values even if those have a
   * later receive time, as happens after the clock is set back.
   */
  isLive: boolean;
  /** Whether another gateway owned the message's shard when the broker received the message. */
  isInherited: boolean;
  mayBeReplay: boolean;
  /** When the shard was resumed from a committed cursor, as after a failover. The dedup index may lack readings from before then. */
  resumedMs?: number | undefined;
  /**
   * The shard's readings that this gateway has not seen have timestamps up to this one. Infinity while some may be unread in another
   * broker's journal.
   */
  unseenMs?: number | undefined;
  /** The counters for the message's outcomes; undefined for a message from outside the feed. */
  counts: Outcomes | undefined;
}

export interface Refusal extends InputMessage, Pick<Arrival, 'firstMs'> {
  tieBreak: number;
  era?: ClockEra | undefined;
  afterEdit?: string;
  /** Undefined if the message names no valid device. */
  source?: Source | undefined;
  error: LatticeError;
  /** Whether it counts as a rejected reading. */
  isCounted: boolean;
}

export interface Decoded extends Appendable, Taken {
  refusals: Refusal[];
  /**
   * Readings that count as new, but may overwrite a stored point. `isSuspect`: it counts as a possible retry too. `mayBeStored`: its message
   * may have been read before, so that the point may be its own.
   */
  old: { index: number; counts: Outcomes; isSuspect?: boolean; mayBeStored?: boolean }[];
  /** Readings that count as overwrites, although the earlier point may have been deleted. */
  repeated: Decoded['old'];
  /** Loosely timed readings that count as new, but may repeat a stored point. */
  loose: Decoded['old'];
  /** Where the next slice of the fetched batch begins; undefined after the last. */
  next?: Pick<Slice, 'from' | 'resumed'>;
}

export interface Slice {
  from?: number;
  /** The remaining work of the first message, if its decoder paused. */
  resumed?: object;
  workMax?: number;
  usesPlans?: boolean;
}

export interface DecodedMessage {
  records: Readable[];
  refusals: Refusal[];
  duplicates: StampedReading[];
}

/** Hooks through which `lattice trace` follows messages. */
export interface IntakeObserver {
  readonly isTracing: boolean;
  /** Called only while `isTracing`. */
  decoded(arrival: Arrival, message: DecodedMessage): void;
  buffered(record: Readable, position: number): void;
}

export interface DecoderOptions {
  /** Decodes readings only to update the devices' latest values, for alerts and automations, and not to store them. See LiveIntake. */
  isLiveOnly?: boolean;
  /** With `isLiveOnly`: called with each decoded reading. */
  onUnstored?: (batch: Decoded['batch'], index: number) => void;
  /** Gets each message from the feed that was rejected for its timestamp in the future, unless it is a backfill. */
  onFuture?: ((arrival: Arrival) => void) | undefined;
  observer?: IntakeObserver;
  guard?: CrashGuard | undefined;
  onMemoryLoss?: (site: string, device: string, loss: MemoryLoss, atMs: number) => void;
  onBrokerHealth?: (site: string, health: BrokerHealth) => void;
  /** Whether a site is connected to this hub. Local messages under its name are rejected. */
  isRemoteSite?: ((site: string) => boolean) | undefined;
  table: SeriesTable;
  dedupIndex: DedupIndex;
  /** The present names of renamed devices; `nameOf` is undefined for any other. `revision` changes with them. */
  names?:
    | {
        revision: number;
        nameOf(own: string): string | undefined;
        isRenamed(name: string): boolean;
        ownName(name: string): string;
        distinct(name: string): string;
      }
    | undefined;
  claims?: NameClaims | undefined;
  /** Keeps what is learned of the devices' clocks. Without it, each timestamp is judged by itself. */
  declarations?: ScratchStore | undefined;
  filter?: EditFilter | undefined;
  /** The message formats and time zone to decode with. Default: only Lattice's own topics, with local times read as UTC. */
  decoding?: DecodeOptions;
  /** Applied to each reading, in this order. */
  stages?: readonly Stage[];
  /** Receives the devices' live state, in message order. */
  registry: Pick<DeviceRegistry, 'noteAvailability' | 'noteMeta' | 'remove'> & {
    /** The names of the fields that `site/device` has. */
    fieldsOf?: (key: string) => string[];
    /** Called before `noteBatch`. Removes the reading's fields that exceed a limit on field names, and records an issue for each. */
    noteUpdate?: (update: DeviceUpdate, arrival: Arrival) => void;
    /**
     * Must not keep the batch, since a duplicate is removed from it afterwards. A reading that may have new field names is passed
     * alone, and is rejected if this throws READING_SCHEMA.
     */
    noteBatch: (batch: ReadingBatch, from: number, to: number) => void;
  };
  onRepeated?: (source: Source, verdict: 'duplicate' | 'overwrite') => void;
}
