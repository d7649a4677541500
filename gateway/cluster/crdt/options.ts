import type { Logger } from 'pino';
import type { Random } from '../../../core/random/index.ts';
import type { Clock, HlcClock } from '../../../core/time/index.ts';
import type { ReplicaId } from './core/index.ts';
import type { SyncMessage, SyncRefusal } from './sync/index.ts';

interface SyncLink {
  /** Never blocks. Unsendable messages are dropped, and the peer requests them again. */
  send(to: string, message: SyncMessage): void;
}

export interface SharedStateOptions {
  site: string;
  /** Name of this gateway. */
  name: string;
  directory: string;
  clock: Clock;
  hlc: HlcClock;
  random: Random;
  log: Logger;
  link: SyncLink;
  /** Called when part of the state on disk is found to be lost; other replicas may still have it. */
  onDamage?: () => Promise<void>;
  /** Lets writers flush deferred writes before a backup. */
  beforeExport?: () => void;
  /** A write to disk waits for this, so that the state is never ahead of the data that it describes. Never rejects. */
  beforeSave?: (() => Promise<void> | undefined) | undefined;
  /** Interval between disk writes, and therefore between pushes of new writes to peers. */
  flushIntervalMs: number;
  /** Collections that change with every reading. A peer's writes to them wait to share a later disk write. */
  lazyCollections?: readonly string[];
  pullIntervalMs: number;
  /** Local writes are rejected if they would create more documents than this. */
  docsMax: number;
  /** Whether a new replica is accepted, because it belongs to a member gateway or a known remote site. */
  isAgreed: (replica: ReplicaId) => boolean;
}

export interface SharedStateCounters {
  refused: Record<SyncRefusal, number>;
  persistFailures: number;
  renamed: number;
  diverged: number;
  checkpoints: number;
}
