import type { Logger } from 'pino';
import type { Random } from '../../../core/random/index.ts';
import type { Clock, HlcClock } from '../../../core/time/index.ts';
import type { ReplicaId } from './core/index.ts';
import type { SyncMessage, SyncRefusal } from './sync/index.ts';

/** How the messages of replicas reach each other. */
export interface SyncLink {
  /** Never waits; what it cannot send is lost, and asked for again. */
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
  /** Part of the state on disk is lost; other replicas may have it. */
  onDamage?: () => Promise<void>;
  /** Lets writers that defer their writes make them before a backup. */
  beforeExport?: () => void;
  /** Between two writes to the disk, and so between two pushes, in ms. */
  flushIntervalMs: number;
  pullIntervalMs: number;
  /** Documents beyond which nothing new is taken here. */
  docsMax: number;
  /** Names of the gateways of the site that are agreed on, and of the other sites; by these a new replica is let in. */
  isAgreed: (replica: ReplicaId) => boolean;
}

export interface SharedStateCounters {
  refused: Record<SyncRefusal, number>;
  persistFailures: number;
  renamed: number;
  diverged: number;
  checkpoints: number;
}
