import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { Consensus } from '../../cluster/bootstrap/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { Fleet } from '../desired-config/index.ts';
import { DeltaPublisher } from './delta-publisher.ts';
import { ShadowRequests } from './requests.ts';
import { ShadowReconciler } from './shadow-reconciler.ts';
import { Shadows, type ShadowsOptions } from './shadows.ts';

export interface ShadowServiceOptions {
  site: string;
  otherSites: readonly string[];
  sites?: ShadowsOptions['sites'];
  profiles?: ShadowsOptions['profiles'];
  shared: SharedState;
  agreement: Pick<Consensus, 'coordinator' | 'onLeadership'>;
  author: AuditAuthor;
  isOwner: (site: string, device: string) => boolean;
  isOffline: (site: string, device: string) => boolean;
  /** QoS 1; rejects while the broker is unreachable. */
  publish: (topic: string, payload: string) => Promise<void>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  random: Random;
  log: Logger;
}

/** How long to wait for a quorum before a change is recorded as pending. Longer than an election. */
const COMMIT_TIMEOUT_MS = 3_000;

export class ShadowService {
  readonly shadows: Shadows;
  readonly requests: ShadowRequests;
  readonly #reconciler: ShadowReconciler;
  readonly #deltaPublisher: DeltaPublisher;

  constructor(options: ShadowServiceOptions) {
    const { site, agreement, clock, random } = options;
    const group = agreement.coordinator;
    const fleet = new Fleet({ site, group, clock, random, changeTimeoutMs: COMMIT_TIMEOUT_MS });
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

  /** Idempotent. Call it before the shared state and consensus stop. */
  async stop(): Promise<void> {
    this.#deltaPublisher.stop();
    await this.#reconciler.stop();
  }

  noteOnline(site: string, device: string): void {
    this.#deltaPublisher.online(site, device);
  }
}
