import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock, HlcClock } from '../../../core/base/time/index.ts';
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
  /** Awaited before each disk write, so that data which the state refers to, such as counted readings, is saved first. Never rejects. */
  beforeSave?: (() => Promise<void> | undefined) | undefined;
  /** Interval between disk writes, and therefore between pushes of new writes to peers. */
  flushIntervalMs: number;
  /** Collections that change with every reading. Saving a peer's writes to them is delayed, so that one disk write covers many. */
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
