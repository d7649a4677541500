import { LatticeError } from '../../../core/base/errors/index.ts';
import { type Random, randomDigits } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { Compare } from '../../../core/protocol/kv-store.ts';
import { STATE_LIMITS } from '../coordination/state/index.ts';
import {
  beginTransaction,
  type ChangeOperation,
  type DecisionPlace,
  type Finished,
  type Limits,
  type Part,
} from './core/index.ts';
import { run, type SiteGroup } from './run.ts';

/**
 * Maximum keys that a transaction may use at one site: 60 devices plus one for the audit log. etcd permits 128 operations per
 * transaction, and a commit needs two per key plus two.
 */
export const KEYS_PER_SITE_MAX = 61;

export interface TransactorLimits extends Limits {
  requestTimeoutMs: number;
  /** How long recovery waits for the coordinator after seeing a prepared record. Must exceed prepareWithinMs. */
  decideWithinMs: number;
}

export const TRANSACTOR_LIMITS: TransactorLimits = {
  prepareWithinMs: 5_000,
  finishWithinMs: 15_000,
  requestTimeoutMs: 2_000,
  decideWithinMs: 10_000,
};

export interface TransactorOptions {
  /** The KV store of every site that may take part, by name. With `paxos`, these are the acceptors. */
  sites: ReadonlyMap<string, SiteGroup>;
  /**
   * Where the decision is stored. `two-phase`: at one participant; prepared transactions block while that site has no quorum.
   * `paxos`: at a majority of all sites, for one more write at each of them.
   */
  decision: 'two-phase' | 'paxos';
  clock: Clock;
  random: Random;
  limits?: Partial<TransactorLimits>;
}

/** One site's part of a change: operations to apply if the comparisons hold there. Each key may be changed only once. */
export interface SiteChange {
  compare?: Compare[];
  operations: ChangeOperation[];
}

export interface Committed {
  id: string;
  /** Sites that had not confirmed by the deadline. They apply the change once they are reachable. */
  pendingSites: string[];
}

/** Applies changes to several sites atomically. */
export class Transactor {
  readonly #options: TransactorOptions;
  readonly #limits: TransactorLimits;

  constructor(options: TransactorOptions) {
    this.#options = options;
    this.#limits = { ...TRANSACTOR_LIMITS, ...options.limits };
  }

  /**
   * Resolves once the change is decided and applied at every site reachable within finishWithinMs. Rejects with
   * TRANSACTION_ABORTED (applied nowhere: a comparison failed, a key was locked, or a site did not vote in time),
   * TRANSACTION_IN_DOUBT (recovery will commit or abort it) or COORDINATION_REJECTED (malformed or too large). The first site is
   * the coordinator of a two-phase commit.
   */
  async commit(change: ReadonlyMap<string, SiteChange>, signal?: AbortSignal): Promise<Committed> {
    const { sites, random } = this.#options;
    for (const [site, one] of change) this.#check(site, one);
    const participants = [...change.keys()];
    if (participants.length === 0) throw new LatticeError('COORDINATION_REJECTED', 'The change names no site.');
    const id = randomId(random);
    const decision: DecisionPlace =
      this.#options.decision === 'paxos'
        ? { kind: 'paxos', acceptors: [...sites.keys()] }
        : { kind: 'two-phase', coordinator: participants[0]! };
    const { decideWithinMs } = this.#limits;
    const parts = new Map(
      [...change].map(([site, { compare = [], operations }]): [string, Part] => [
        site,
        {
          compare,
          prepared: { participants, decision, decideWithinMs, operations, lockedKeys: keysOf({ compare, operations }) },
        },
      ]),
    );
    // Check the size, since all of a site's prepared operations are stored in a single KV value.
    const { valueBytesMax } = STATE_LIMITS;
    for (const [site, { prepared }] of parts) {
      if (Buffer.byteLength(JSON.stringify(prepared)) <= valueBytesMax) continue;
      const reason = `The change at ${site} exceeds ${valueBytesMax} bytes; split it into smaller changes.`;
      throw new LatticeError('COORDINATION_REJECTED', reason);
    }
    const finished = await run(beginTransaction({ id, parts, decision, proposer: id }, this.#limits), {
      ...this.#options,
      requestTimeoutMs: this.#limits.requestTimeoutMs,
      signal: signal ?? new AbortController().signal,
    });
    return committed(id, finished);
  }

  #check(site: string, { operations, compare = [] }: SiteChange): void {
    const reject = (why: string): never => {
      throw new LatticeError('COORDINATION_REJECTED', `The change at ${site} ${why}.`);
    };
    if (!this.#options.sites.has(site)) reject('is for an unknown site');
    const keys = operations.map(({ key }) => key);
    if (new Set(keys).size !== keys.length) reject('names a key twice');
    if (keysOf({ operations, compare }).length > KEYS_PER_SITE_MAX) reject(`has more than ${KEYS_PER_SITE_MAX} keys`);
  }
}

/** The keys to lock: those that are changed, and also those that are compared, since they must not change before the commit. */
function keysOf({ compare, operations }: Required<SiteChange>): string[] {
  return [...new Set([...compare, ...operations].map(({ key }) => key))];
}

function committed(id: string, { outcome, reason, pendingSites }: Finished): Committed {
  if (outcome === 'commit') return { id, pendingSites };
  if (outcome === 'abort') throw new LatticeError('TRANSACTION_ABORTED', `Transaction ${id}: ${reason}.`);
  throw new LatticeError('TRANSACTION_IN_DOUBT', `Transaction ${id} was not decided in time.`);
}

/** 128 random bits in hexadecimal. */
export function randomId(random: Random): string {
  return randomDigits(random, 4, 16);
}
