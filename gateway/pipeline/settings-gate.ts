import { type Clock, delay } from '../../core/base/time/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import type { SharedState } from '../cluster/crdt/index.ts';

const POLL_MS = 50;
/**
 * How long a starting gateway waits before it ingests with the settings on its own disk: `unreachable` for the other gateways to connect,
 * and `connected` for the connected ones to send their changes.
 */
const WAIT_MS = { unreachable: 5_000, connected: 60_000 };
/**
 * Detects a frozen process: a timer set for `tickMs` takes more than `minMs` to fire. Fetching messages then pauses for `settleMs`, so that
 * the gateway can notice which peer connections closed during the freeze.
 */
const STALL = { tickMs: 1_000, minMs: 5_000, settleMs: 1_000 };

export interface SettingsGateOptions {
  shared: Pick<SharedState, 'hasSiteState' | 'adoptAsSiteState' | 'progress'>;
  /** No other gateway is configured. */
  isAlone: boolean;
  /** Whether several gateways may have started the site together, as opposed to joining a first one. */
  mayBootstrap: boolean;
  /** Whether a shard map has been read from the KV store, in this run or an earlier one. */
  hasShardMap: () => boolean;
  clock: Clock;
}

/**
 * Holds back ingestion after a start until the gateway has the replicated (CRDT) state that decoding depends on, such as metric settings,
 * formulas, device names and deletions. If no peer responds, the copy on this gateway's disk is used; without one, the wait has no limit.
 */
export class SettingsGate {
  isOpen = false;
  /** Whether the gateway has a copy of the site's settings: from its disk at startup, or else once the gate has opened. */
  hasCopy: boolean;
  readonly #options: SettingsGateOptions;
  readonly #startedMs: number;
  #tickedMs = Number.POSITIVE_INFINITY;
  #resumedMs = Number.NEGATIVE_INFINITY;

  constructor(options: SettingsGateOptions) {
    this.#options = options;
    this.hasCopy = options.shared.hasSiteState;
    this.#startedMs = options.clock.monotonicMs();
  }

  /** Resolves when the gate has opened, or the signal has aborted. */
  async wait(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !this.#check()) await delay(this.#options.clock, POLL_MS, signal);
    this.isOpen = !signal.aborted;
    this.hasCopy ||= this.isOpen;
    if (!this.#options.isAlone) void this.#watchStalls(signal);
  }

  /**
   * Whether to read a broker's feed now. After a network partition or a process freeze, this gateway may have missed changes to the
   * settings, so it waits a limited time for half of its peers to reconnect. `unreachableMs` is the monotonic time at which the broker last
   * failed to respond.
   */
  mayFetch(unreachableMs: number): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (!this.isOpen || nowMs - this.#tickedMs > STALL.minMs || nowMs - this.#resumedMs < STALL.settleMs) return false;
    if (nowMs - Math.max(unreachableMs, this.#resumedMs) >= WAIT_MS.unreachable) return true;
    const { peers = 0, reachable } = this.#options.shared.progress;
    return 2 * reachable >= peers;
  }

  async #watchStalls(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      this.#tickedMs = clock.monotonicMs();
      await delay(clock, STALL.tickMs, signal, 'coarse');
      if (clock.monotonicMs() - this.#tickedMs > STALL.minMs) this.#resumedMs = clock.monotonicMs();
    }
  }

  /** Reports that the gateway is waiting for the settings, except in the first seconds of a restart with saved settings. */
  problems(): NonNullable<GatewayStatus['problems']> {
    if (this.isOpen || (this.hasCopy && this.#waitedMs < 2 * WAIT_MS.unreachable)) return [];
    const reason =
      "Waiting for the site's settings from the other nodes; start or remove them. Readings wait in the brokers' journals.";
    return [{ code: 'SETTINGS_NOT_LOADED', reason, subject: {} }];
  }

  get #waitedMs(): number {
    return this.#options.clock.monotonicMs() - this.#startedMs;
  }

  #check(): boolean {
    const { shared, isAlone, mayBootstrap, hasShardMap } = this.#options;
    const { peers = isAlone ? 0 : Number.POSITIVE_INFINITY, reachable, isUpToDate } = shared.progress;
    const hasAll = reachable === peers;
    const isSynced = isUpToDate && (hasAll || this.#waitedMs >= WAIT_MS.unreachable);
    // After syncing with enough peers, accepts the local state as the site's, even if it is empty: that means that the site is new.
    if (isSynced && (hasAll || (mayBootstrap && 2 * reachable >= peers))) shared.adoptAsSiteState();
    // A gateway with saved settings stops waiting for a missing shard map, since reading it needs a quorum. It assigns shards by hashing.
    const hasShards = peers === 0 || hasShardMap() || (this.hasCopy && this.#waitedMs >= WAIT_MS.unreachable);
    return shared.hasSiteState && hasShards && (isSynced || this.#waitedMs >= WAIT_MS.connected);
  }
}
