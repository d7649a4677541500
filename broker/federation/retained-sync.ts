import { type Clock, delay } from '../../core/base/time/index.ts';
import type { LinkLimits } from './limits.ts';
import type { Neighbour } from './neighbour.ts';
import type { FederationPort, RetainedEntry } from './port.ts';
import {
  beginComparison,
  decodeEntries,
  forcedComparison,
  isBeginning,
  onDigest,
  onKeys,
  RetainedDigest,
} from './retained/index.ts';
import type { Frame } from './wire/index.ts';

const PREFETCH_RETRY_MS = 500;

export interface RetainedSyncOptions {
  port: FederationPort;
  limits: LinkLimits;
  clock: Clock;
  /** Resolves once received messages are merged, so that they do not show up as differences. */
  settled: () => Promise<void>;
  /** Whether `peer` has acknowledged this broker's stream up to `position`. */
  hasReached: (peer: string, position: number) => boolean;
  isReachable: (node: string) => boolean;
  /** Resolves true once all reachable brokers' streams have caught up, or false on timeout. */
  caughtUp: () => Promise<boolean>;
}

interface Comparison {
  /** This broker's journal end when the link came up. Earlier messages reach the peer by the stream, not by the comparison. */
  position: number;
  sinceMs: number;
  isDue: boolean;
  /**
   * Set during a prefetch. `hasSentKeys`: the neighbour was sent our list of retained topics. `merges`: whether each received batch of
   * prefetched entries was stored. `rest`: the received entries that `Prefetch.includes` rejects, to be merged later.
   */
  prefetch?: { hasSentKeys: boolean; merges: Promise<boolean>[]; rest: RetainedEntry[] };
}

/**
 * Fetches selected retained messages from each new neighbour, ahead of its queued messages, until `signal` aborts. This uses a comparison
 * of the two retained stores. The protocol does not mark a comparison's end, so a second one is requested: its response arrives after the
 * last entry of the first.
 */
export interface Prefetch {
  includes: (topic: string) => boolean;
  /** False if this broker has never had the selected messages. It then ignores comparison requests, so that no peer prefetches from it. */
  hasCopy?: boolean;
  /**
   * Called once the selected messages are stored. `mergeRest` stores the peer's other retained messages. Call it only after the peer's
   * queued messages have arrived, or earlier ones on the same topics would be discarded as stale.
   */
  onFetched: (peer: string, mergeRest: () => Promise<void>) => void;
  signal: AbortSignal;
}

/**
 * Anti-entropy for retained messages. They normally travel in their origin's stream; a comparison finds those that a stream
 * cannot deliver (origin down, or evicted from its journal). It runs after a new link's backlog is sent, periodically, and after
 * another neighbour supplied updates.
 */
export class RetainedSync {
  prefetch: Prefetch | undefined;
  readonly #options: RetainedSyncOptions;
  readonly #digest = new RetainedDigest();
  readonly #comparisons = new Map<Neighbour, Comparison>();
  #unsubscribe: () => void = () => {};
  /** The current catch-up request and the one queued behind it. */
  #asked: Promise<boolean> = Promise.resolve(true);
  #following: Promise<boolean> | undefined;

  constructor(options: RetainedSyncOptions) {
    this.#options = options;
  }

  start(): void {
    const { port } = this.#options;
    for (const entry of port.retained()) this.#digest.add(entry);
    this.#unsubscribe = port.onRetained((removed, added) => {
      if (removed !== undefined) this.#digest.remove(removed);
      if (added !== undefined) this.#digest.add(added);
    });
  }

  stop(): void {
    this.#unsubscribe();
  }

  attach(neighbour: Neighbour): void {
    const { port, clock } = this.#options;
    const { durablePosition: position } = port.journal;
    const comparison: Comparison = { position, sinceMs: clock.monotonicMs(), isDue: false };
    this.#comparisons.set(neighbour, comparison);
    if (this.prefetch?.signal.aborted !== false) return;
    comparison.prefetch = { hasSentKeys: false, merges: [], rest: [] };
    neighbour.bulk([forcedComparison()]);
  }

  detach(neighbour: Neighbour): void {
    this.#comparisons.delete(neighbour);
  }

  onTick(): void {
    const { clock, limits, hasReached } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const [neighbour, comparison] of this.#comparisons) {
      const isThrough = comparison.position >= 0 && hasReached(neighbour.peer, comparison.position);
      const isDue = (comparison.isDue || isThrough) && comparison.prefetch === undefined;
      if (!isDue && nowMs - comparison.sinceMs < limits.retainedCompareMs) continue;
      this.#comparisons.set(neighbour, { position: -1, sinceMs: nowMs, isDue: false });
      neighbour.bulk([beginComparison(this.#digestOf(incoming(neighbour)))]);
    }
  }

  /** Throws LINK_PROTOCOL. */
  async onFrame(neighbour: Neighbour, { kind, body }: Frame): Promise<void> {
    const { settled, port } = this.#options;
    const comparison = this.#comparisons.get(neighbour);
    const prefetch = kind === 'digest' && isBeginning(body) ? undefined : comparison?.prefetch;
    switch (kind) {
      case 'digest': {
        if (isBeginning(body) && this.prefetch?.hasCopy === false && !this.prefetch.signal.aborted) return;
        if (prefetch?.hasSentKeys) {
          if ((await Promise.all(prefetch.merges)).every(Boolean)) {
            delete comparison?.prefetch;
            return this.prefetch?.onFetched(neighbour.peer, () => this.#merge(neighbour, prefetch.rest));
          }
          // Some fetched retained messages could not be stored, so fetch them again after a delay. This is expected at startup with
          // replication: the journal refuses writes until a peer holds a replica of it, which happens just after the first link is up.
          await delay(this.#options.clock, PREFETCH_RETRY_MS);
          if (this.#comparisons.get(neighbour) === comparison) this.attach(neighbour);
          return;
        }
        await settled();
        const crossing = isBeginning(body) ? outgoing(neighbour) : incoming(neighbour);
        neighbour.bulk(onDigest(body, this.#digestOf(crossing), () => this.#entriesOf(crossing)));
        if (prefetch === undefined) return;
        prefetch.hasSentKeys = true;
        neighbour.bulk([forcedComparison()]);
        return;
      }
      case 'keys':
        neighbour.bulk(onKeys(body, () => this.#entriesOf(outgoing(neighbour))));
        return;
      case 'entries': {
        const entries = decodeEntries(body).filter(({ topic }) => neighbour.filters.allowsImport(topic));
        if (prefetch !== undefined) {
          const merged = port.mergeRetained(entries.filter(({ topic }) => this.prefetch?.includes(topic)));
          for (const entry of entries) if (!this.prefetch?.includes(entry.topic)) prefetch.rest.push(entry);
          return void prefetch.merges.push(merged.then(Number.isInteger, () => false));
        }
        const isInTransit = ({ stampBroker }: RetainedEntry): boolean => this.#options.isReachable(stampBroker);
        await this.#merge(
          neighbour,
          entries.filter((entry) => !isInTransit(entry)),
        );
        // Wait for the origin's stream: earlier messages on the topic would be discarded as stale if these were merged first.
        const coming = entries.filter(isInTransit);
        if (coming.length > 0 && (await this.#streamsCaughtUp())) await this.#merge(neighbour, coming);
        return;
      }
      default:
    }
  }

  async #merge(from: Neighbour, entries: readonly RetainedEntry[]): Promise<void> {
    // Ignore a failed merge, so that a full disk does not close the link. The next comparison retries.
    const won = await this.#options.port.mergeRetained(entries).catch(() => 0);
    from.counters.retainedHealed += won;
    if (won > 0) this.#passOn(from);
  }

  /** Waits for the incoming streams to catch up. Calls made while a request is in flight share one follow-up request. */
  #streamsCaughtUp(): Promise<boolean> {
    this.#following ??= this.#asked.then(() => {
      this.#following = undefined;
      this.#asked = this.#options.caughtUp();
      return this.#asked;
    });
    return this.#following;
  }

  #passOn(from: Neighbour): void {
    for (const [neighbour, comparison] of this.#comparisons) if (neighbour !== from) comparison.isDue = true;
  }

  #digestOf(crossing: Crossing): RetainedDigest {
    if (crossing === 'everything') return this.#digest;
    const digest = new RetainedDigest();
    for (const entry of this.#entriesOf(crossing)) digest.add(entry);
    return digest;
  }

  *#entriesOf(crossing: Crossing): Generator<RetainedEntry> {
    for (const entry of this.#options.port.retained()) {
      if (crossing === 'everything' || crossing(entry.topic)) yield entry;
    }
  }
}

/** The topics allowed in the direction being compared. */
type Crossing = 'everything' | ((topic: string) => boolean);

function outgoing({ filters }: Neighbour): Crossing {
  return filters.isOpen ? 'everything' : (topic) => filters.allowsOutbound(topic);
}

function incoming({ filters }: Neighbour): Crossing {
  return filters.isOpen ? 'everything' : (topic) => filters.allowsInbound(topic);
}
