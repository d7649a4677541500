import type { Logger } from 'pino';
import type { Random } from '../../../core/random/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { Consensus } from '../../cluster/bootstrap/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { Fleet } from '../desired-config/index.ts';
import { DeltaPublisher } from './delta-publisher.ts';
import { ShadowRequests } from './requests.ts';
import { ShadowReconciler } from './shadow-reconciler.ts';
import { Shadows } from './shadows.ts';

export interface ShadowServiceOptions {
  site: string;
  /** Those that this one shares its state with. */
  otherSites: readonly string[];
  shared: SharedState;
  agreement: Pick<Consensus, 'coordinator' | 'onLeadership'>;
  author: AuditAuthor;
  /** Whether this gateway answers the device. */
  isOwner: (site: string, device: string) => boolean;
  isOffline: (site: string, device: string) => boolean;
  /** QoS 1; rejects while the broker is away. */
  publish: (topic: string, payload: string) => Promise<void>;
  /** The time of the mesh. */
  clock: Clock;
  random: Random;
  log: Logger;
}

/** How long a majority is waited for before a change is noted as one that waits. An election takes less. */
const AGREE_WITHIN_MS = 3_000;

/** The shadows of devices at one gateway, with all that keeps them going. */
export class ShadowService {
  readonly shadows: Shadows;
  readonly requests: ShadowRequests;
  readonly #reconciler: ShadowReconciler;
  readonly #deltaPublisher: DeltaPublisher;

  constructor(options: ShadowServiceOptions) {
    const { site, agreement, clock, random } = options;
    const group = agreement.coordinator;
    const fleet = new Fleet({ site, group, clock, random, changeTimeoutMs: AGREE_WITHIN_MS });
    this.shadows = new Shadows({ ...options, fleet });
    const { shadows } = this;
    this.requests = new ShadowRequests({ ...options, shadows });
    this.#deltaPublisher = new DeltaPublisher({ ...options, shadows });
    this.#reconciler = new ShadowReconciler({
      ...options,
      fleet,
      records: shadows.records,
      onLeadership: (listener) => agreement.onLeadership(listener),
    });
  }

  start(): void {
    this.#deltaPublisher.start();
    this.#reconciler.start();
  }

  /** Before the shared state and the agreement. Safe twice. */
  async stop(): Promise<void> {
    this.#deltaPublisher.stop();
    await this.#reconciler.stop();
  }

  noteOnline(site: string, device: string): void {
    this.#deltaPublisher.online(site, device);
  }
}
