import type { GatewayStatus } from '../../core/protocol/index.ts';
import { type Clock, delay } from '../../core/time/index.ts';
import type { SharedState } from '../cluster/crdt/index.ts';

const POLL_MS = 50;
/** How long a gateway with saved settings waits for peers that are unreachable, and for the changes of those that are connected. */
const WAIT_MS = { unreachable: 5_000, connected: 60_000 };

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
 * Holds back ingestion after a start until the gateway has the CRDT state that shapes a point: metric settings, formulas, names,
 * deletions and declarations. A saved copy is used if no peer can confirm it. Without a copy, the wait has no limit.
 */
export class SettingsGate {
  isOpen = false;
  /** False until the gate opens, if the gateway started without saved settings. */
  hasCopy: boolean;
  readonly #options: SettingsGateOptions;
  readonly #startedMs: number;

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
  }

  /** The short wait of an ordinary restart is not a problem. */
  problems(): NonNullable<GatewayStatus['problems']> {
    if (this.isOpen || (this.hasCopy && this.#waitedMs < 2 * WAIT_MS.unreachable)) return [];
    const reason = "Waiting for the site's settings from the other nodes. Readings wait in the brokers' journals.";
    return [{ code: 'SETTINGS_NOT_LOADED', reason }];
  }

  get #waitedMs(): number {
    return this.#options.clock.monotonicMs() - this.#startedMs;
  }

  #check(): boolean {
    const { shared, isAlone, mayBootstrap, hasShardMap } = this.#options;
    const { peers = isAlone ? 0 : Number.POSITIVE_INFINITY, reachable, isUpToDate } = shared.progress;
    const hasAll = reachable === peers;
    const isSynced = isUpToDate && (hasAll || this.#waitedMs >= WAIT_MS.unreachable);
    // If none of these gateways has any state, the site is new.
    if (isSynced && (hasAll || (mayBootstrap && 2 * reachable >= peers))) shared.adoptAsSiteState();
    return shared.hasSiteState && (peers === 0 || hasShardMap()) && (isSynced || this.#waitedMs >= WAIT_MS.connected);
  }
}
