import { shardOf } from '../../../../core/protocol/index.ts';
import type { Consensus } from '../../../cluster/bootstrap/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import { isOutranked } from '../../../latest/index.ts';
import { isAboutDevices, type Report, type Rule, type SiteFault, subjectOf } from '../core/index.ts';
import type { Fallback } from './fallback.ts';
import type { Loops } from './loops.ts';
import type { Reports } from './reports.ts';

interface RoleOptions {
  site: string;
  gateway: string;
  names: Pick<DeviceNames, 'ownName'>;
  agreement: Pick<Consensus, 'onLeadership' | 'onMembers'>;
  loops: Loops;
  fallback: Pick<Fallback, 'mode' | 'failure'>;
  reports: Pick<Reports, 'fresh'>;
}

/** Decides which alerts this gateway is responsible for, with or without a quorum. */
export class Role {
  gateways: readonly string[];
  isLeader = false;
  readonly #options: RoleOptions;
  #tenure: AbortController | undefined;

  constructor(options: RoleOptions) {
    this.#options = options;
    this.gateways = [options.gateway];
  }

  start(): void {
    const { agreement, loops } = this.#options;
    const unsubscribe = [
      agreement.onMembers((names) => {
        if (names.length > 0) this.gateways = names;
        loops.wake();
      }),
      agreement.onLeadership((token) => {
        this.isLeader = token !== undefined;
        if (!this.isAlone) this.renewTenure();
        loops.wake();
      }),
    ];
    for (const stop of [() => this.renewTenure(), ...unsubscribe]) loops.onStop(stop);
  }

  /** Present while this gateway updates the alerts' state, as the leader or without a quorum. Aborted when that ends or the mode changes. */
  get tenure(): AbortSignal | undefined {
    return this.#tenure?.signal;
  }

  renewTenure(): void {
    const { fallback, loops } = this.#options;
    const isKeeping = fallback.mode === 'shared' ? this.isLeader : fallback.mode === 'alone';
    this.#tenure?.abort();
    this.#tenure = isKeeping && !loops.signal.aborted ? new AbortController() : undefined;
  }

  /** Whether the KV store is unavailable to this gateway, for lack of a quorum or of disk space. */
  get isAlone(): boolean {
    return this.#options.fallback.mode !== 'shared';
  }

  /** Whether several gateways keep their own alerts, so that none has the whole site's present state. */
  get isSplit(): boolean {
    return this.gateways.length > 1 && (this.isAlone || this.peers().some(({ role }) => role === 'alone'));
  }

  /** Whether this gateway acts for the site. The leader does; a gateway that cannot use the KV store is ready to, while it has shards. */
  get isActing(): boolean {
    if (!this.isAlone) return this.isLeader;
    const peers = this.peers().map(({ gateway, role, hasHandedOver }) => ({
      name: gateway,
      isReady: role === 'alone' && !hasHandedOver,
      isActing: role === 'leader',
    }));
    return !isOutranked({ name: this.#options.gateway, isReady: !this.hasHandedOver(), isActing: false }, peers);
  }

  /** Why this gateway is on its own. */
  cause(): { fault: SiteFault; text: string } {
    const { gateway } = this.#options;
    const reports = this.#options.reports.fresh();
    const full = reports.filter(({ isDiskFull }) => isDiskFull).map((report) => report.gateway);
    const missing = this.gateways.filter((name) => !reports.some((report) => report.gateway === name));
    if (full.length > 0)
      return { fault: 'unsaved', text: `The disk of ${full.join(', ')} is full, so changes cannot be saved` };
    if (missing.length > 0)
      return {
        fault: 'quorum',
        text: `The gateways have lost their quorum: ${gateway} cannot reach ${missing.join(', ')}`,
      };
    const reason = this.#options.fallback.failure?.reason ?? 'starting';
    return { fault: 'unsaved', text: `${gateway} cannot write to the KV store (${reason})` };
  }

  /** The reports of the other gateways that are reachable. */
  peers(): Report[] {
    return this.#options.reports.fresh().filter(({ gateway }) => gateway !== this.#options.gateway);
  }

  /** Whether this gateway has given its shards to others, because its disk is failing. */
  hasHandedOver(): boolean {
    return this.#options.reports
      .fresh()
      .some(({ gateway, hasHandedOver }) => gateway === this.#options.gateway && hasHandedOver);
  }

  isMine({ condition }: Rule, device: string): boolean {
    if (!this.isAlone) return true;
    if (!isAboutDevices(condition) || condition.kind === 'silent') return this.isActing;
    // Below, this gateway takes any device whose shard no peer is up to date with. It must not do so after handing its shards over, since
    // it then gets no readings and would notify from outdated state.
    if (this.hasHandedOver()) return false;
    const shard = shardOf(this.#options.site, this.#options.names.ownName(subjectOf(device).device));
    return !this.peers().some(({ currentShards }) => currentShards.includes(shard));
  }
}
