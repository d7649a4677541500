import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, delay, repeat, type Timer } from '../../../core/base/time/index.ts';
import { encodeShardMap, type FencingToken, type ShardMap } from '../../../core/protocol/index.ts';
import { type AuditAuthor, auditedTransaction } from '../../cluster/audit-log/index.ts';
import { type Coordinator, claimFence, follow, isHolder } from '../../cluster/coordination/index.ts';
import { type Balance, movedShards, NEW_BALANCE, nextMap, updateBalances } from './core/index.ts';
import { kindOfKey, SHARDS_KEY } from './keys.ts';
import { readShards, type SharedShards } from './shared-state.ts';
import type { Suspicions } from './suspicions.ts';

export interface MapReconcilerOptions {
  group: Pick<Coordinator, 'get' | 'range' | 'transaction' | 'watch' | 'localRevision'>;
  /** The listener gets a fencing token when this gateway becomes leader, and undefined when it steps down. */
  onLeadership: (listener: (fencingToken: number | undefined) => void) => () => void;
  /** Names the leadership that the fencing tokens belong to; tokens are compared only within one scope. */
  scope: string;
  /** Signs the audit entries for shard map changes. Must be a registered author of the audit log. */
  author: AuditAuthor;
  suspicions: Suspicions;
  clock: Clock;
  random: Random;
  log: Logger;
  /** The retry delay in ms, half of which is jitter. The default is only 500, since a dead owner's shards wait for the new map. */
  retryMs?: number;
  /** The load check interval. Default 10,000. */
  balanceMs?: number;
}

const RETRY_MS = 500;
const BALANCE_MS = 10_000;

const SET_MAP = 'fleet.shards.map';

/**
 * On the leader, reconciles the shard map with the membership, failures, reports and weights. Writes are fenced, so a deposed
 * leader cannot commit.
 */
export class MapReconciler {
  readonly #options: MapReconcilerOptions;
  readonly #stops: (() => void)[] = [];
  #members: readonly string[] = [];
  #balances: Map<string, Balance> = new Map();
  #token: number | undefined;
  /**
   * The leader's fencing token that was last passed to `claimFence`. That is a replicated write, so it is repeated only after a conflict.
   */
  #claimed: number | undefined;
  /** Aborted when the leadership ends. */
  #leading = new AbortController();
  #watching: Promise<void> = Promise.resolve();
  #timer: Timer | undefined;
  #changed = new AbortController();
  /** The last KV revision at which the shard map needed no change and no gateway was busy. A new load report changes the revision. */
  #settledRevision = -1;
  #isStopped = false;
  #isWorking = false;
  #working: Promise<void> = Promise.resolve();

  constructor(options: MapReconcilerOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#stops.length > 0 || this.#isStopped) return;
    this.#stops.push(
      this.#options.suspicions.onChange(() => this.#look()),
      this.#options.onLeadership((token) => this.#lead(token)),
    );
  }

  /** `names` is empty while the membership is unknown. */
  setMembers(names: readonly string[]): void {
    this.#members = [...names].sort();
    this.#look();
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stop of this.#stops.splice(0)) stop();
    this.#lead(undefined);
    this.#changed.abort();
    await Promise.all([this.#working, this.#watching]);
  }

  #lead(token: number | undefined): void {
    const { clock, balanceMs = BALANCE_MS } = this.#options;
    this.#leading.abort();
    this.#timer?.cancel();
    this.#token = token;
    this.#balances = new Map();
    if (token === undefined || this.#isStopped) return;
    this.#leading = new AbortController();
    this.#timer = repeat(clock, balanceMs, () => this.#balance());
    this.#watching = this.#watch(this.#leading.signal);
    this.#look();
  }

  /** Reconciles the shard map as soon as a gateway's report or weight changes in the KV store. */
  #watch(signal: AbortSignal): Promise<void> {
    return follow(this.#options, { prefix: SHARDS_KEY }, signal, {
      unloaded: 'wait',
      saved: 'wait',
      current: ({ changed, isReload }) => {
        if (isReload || changed.some((key) => kindOfKey(key)?.kind !== 'map')) this.#look();
      },
    });
  }

  async #balance(): Promise<void> {
    const { group, log } = this.#options;
    const { signal } = this.#leading;
    if (group.localRevision === this.#settledRevision) return;
    try {
      const shared = await readShards(group, { signal });
      const { reports, map } = shared;
      this.#keepFactors(map);
      const dead = this.#options.suspicions.dead();
      // Ignores the stale reports of dead gateways.
      const present = new Set(this.#members.filter((member) => !dead.has(member)));
      const loads = new Map(
        [...reports].flatMap(([gateway, { load }]) => (load && present.has(gateway) ? [[gateway, load] as const] : [])),
      );
      this.#balances = updateBalances(this.#balances, loads);
      const isCalm = [...this.#balances.values()].every(
        (each) => each.factor === 1 && each.busyChecks === 0 && each.backoff === 1 && !each.isTrying,
      );
      if (this.#members.length === 0 || this.#next(shared, 0) !== undefined) this.#look();
      else if (isCalm) this.#settledRevision = shared.revision;
    } catch (error) {
      if (!signal.aborted) log.debug({ code: codeOf(error) }, 'failed to check gateway load');
    }
  }

  /** Loads the load factors from the stored map, so that a new leader continues with its predecessor's. */
  #keepFactors(map: ShardMap | undefined): void {
    for (const [gateway, { factor }] of Object.entries(map?.weights ?? {})) {
      if (!this.#balances.has(gateway)) this.#balances.set(gateway, { ...NEW_BALANCE, factor });
    }
  }

  #look(): void {
    this.#settledRevision = -1;
    this.#changed.abort();
    if (this.#isWorking) return;
    this.#isWorking = true;
    this.#working = this.#work();
  }

  /** Runs until the map is up to date. Never rejects. */
  async #work(): Promise<void> {
    const { clock, random, log, scope, retryMs = RETRY_MS } = this.#options;
    for (;;) {
      this.#changed = new AbortController();
      const { signal } = this.#changed;
      if (this.#isStopped || this.#token === undefined || this.#members.length === 0) break;
      try {
        await this.#write({ scope, token: this.#token });
        if (!signal.aborted) break;
      } catch (error) {
        log.warn({ code: codeOf(error), reason: messageOf(error) }, 'failed to write the shard map');
        if (codeOf(error) === 'FENCED' && !signal.aborted) break;
        await delay(clock, retryMs * (0.5 + random.next() / 2), signal);
      }
    }
    this.#isWorking = false;
  }

  /** Rejects with FENCED if there is a newer leader. */
  async #write(fence: FencingToken): Promise<void> {
    const { group, clock, author, log } = this.#options;
    for (;;) {
      if (this.#claimed !== fence.token) await claimFence(group, fence);
      this.#claimed = fence.token;
      const shared = await readShards(group);
      const next = this.#next(shared, fence.token);
      if (next === undefined) return;
      const { epoch, term, members, weights } = next;
      const told = { epoch, term, members, weights, moved: movedShards(shared.map, next), dead: this.#deadMembers() };
      const { succeeded } = await auditedTransaction(
        { group, clock, author },
        { act: SET_MAP, details: told },
        {
          compare: [isHolder(fence), { key: SHARDS_KEY, target: 'modRevision', op: '=', value: shared.modRevision }],
          operations: [{ op: 'put', key: SHARDS_KEY, value: encodeShardMap(next) }],
        },
      );
      if (!succeeded) {
        this.#claimed = undefined;
        continue;
      }
      log.info(told, 'shard map updated');
      return;
    }
  }

  #next(shared: SharedShards, term: number): ShardMap | undefined {
    this.#keepFactors(shared.map);
    const factors = new Map([...this.#balances].map(([gateway, { factor }]) => [gateway, factor]));
    const { reports, setWeights } = shared;
    const dead = this.#options.suspicions.dead();
    return nextMap(shared.map, { members: this.#members, dead, setWeights, factors, reports }, term);
  }

  #deadMembers(): string[] {
    const dead = this.#options.suspicions.dead();
    return this.#members.filter((member) => dead.has(member));
  }
}
