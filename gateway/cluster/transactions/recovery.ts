import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/base/time/index.ts';
import type { KeyValue } from '../../../core/protocol/kv-store.ts';
import {
  beginRecovery,
  decisionKey,
  doneKey,
  isAbsent,
  preparedKey,
  registerKey,
  type Seen,
  type SweepWork,
  sweep,
  TRANSACTIONS_PREFIX,
} from './core/index.ts';
import { run, type SiteGroup } from './run.ts';
import { randomId, TRANSACTOR_LIMITS } from './transactor.ts';

export interface RecoveryOptions {
  /** The site whose records are swept. */
  site: string;
  sites: ReadonlyMap<string, SiteGroup>;
  clock: Clock;
  random: Random;
  /**
   * How long a finished transaction's records are kept. Must far exceed any request delay and coordinator run, because a
   * duplicate prepare that arrives later would prepare again.
   */
  retainMs?: number;
  sweepEveryMs?: number;
  finishWithinMs?: number;
  requestTimeoutMs?: number;
  /** Receives sweep errors, such as an unreachable site or an unreadable record. */
  onTrouble: (trouble: unknown) => void;
}

const DEFAULTS = { ...TRANSACTOR_LIMITS, sweepEveryMs: 2_000, retainMs: 600_000 };

/** The key prefixes that a sweep scans. Prepared transactions come first, so that cleanup does not delay their recovery. */
const SWEPT_PREFIXES = [preparedKey(''), decisionKey(''), doneKey(''), registerKey('')];
/** Maximum keys read per prefix in one recovery sweep. Later sweeps reach the rest once these are deleted. */
const KEYS_PER_SWEEP_MAX = 1_000;
const AT_ONCE_MAX = 16;
/** A transaction is listed in `overdue` after this long in the prepared state. An election or a restart takes less time. */
const IN_DOUBT_MS = 120_000;

/** Completes abandoned transactions at one site and deletes old records. Every site's leader runs it; concurrent instances are safe. */
export class Recovery {
  readonly #options: RecoveryOptions & typeof DEFAULTS;
  readonly #stopping = new AbortController();
  /** The last KV revision at which no transaction record was found. Sweeps are skipped until the revision changes. */
  #emptyRevision = -1;
  #seen: Seen = new Map();
  #timer: Timer | undefined;
  #sweeping: Promise<void> | undefined;
  readonly counters = { committed: 0, aborted: 0, inDoubt: 0, forgotten: 0 };
  /** The transactions that the last sweep found prepared for IN_DOUBT_MS or longer. `sites` is empty if the record is damaged. */
  overdue: { id: string; sites: string[] }[] = [];

  constructor(options: RecoveryOptions) {
    this.#options = { ...DEFAULTS, ...options };
  }

  start(): void {
    const { clock, sweepEveryMs, sites, site } = this.#options;
    this.#timer ??= repeat(clock, sweepEveryMs, () =>
      sites.get(site)?.localRevision === this.#emptyRevision ? undefined : this.sweep(),
    );
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#stopping.abort();
    await this.#sweeping;
  }

  /** Runs a sweep now, or joins the one in progress. Never rejects: errors go to onTrouble. */
  sweep(): Promise<void> {
    this.#sweeping ??= this.#sweep().finally(() => {
      this.#sweeping = undefined;
    });
    return this.#sweeping;
  }

  async #sweep(): Promise<void> {
    const { clock, onTrouble, retainMs } = this.#options;
    try {
      const work = sweep(this.#seen, await this.#records(), clock.monotonicMs(), retainMs);
      this.#seen = work.seen;
      this.overdue = [...work.seen].flatMap(([key, seenMs]) => {
        if (!key.startsWith(preparedKey('')) || clock.monotonicMs() - seenMs < IN_DOUBT_MS) return [];
        const id = key.slice(preparedKey('').length);
        return { id, sites: work.recover.find((each) => each.id === id)?.prepared.participants ?? [] };
      });
      for (const key of work.damaged) {
        onTrouble(new LatticeError('TRANSACTION_IN_DOUBT', `${key} does not contain a valid transaction record.`));
      }
      await this.#eachOf(work.recover, (one) => this.#recover(one));
      const unreachable = new Set<string>();
      await this.#eachOf(work.forget, (one) => this.#forget(one, unreachable));
    } catch (error) {
      onTrouble(error);
    }
  }

  async #records(): Promise<KeyValue[]> {
    const records: KeyValue[] = [];
    // Reads the local replica first, which needs no network round trip and usually finds no transaction.
    const local = await this.#group().range(
      { prefix: TRANSACTIONS_PREFIX },
      { ...this.#call(), limit: 1, consistency: 'serializable' },
    );
    if (local.keyValues.length === 0 && this.#seen.size === 0) {
      this.#emptyRevision = local.revision;
      return records;
    }
    for (const prefix of SWEPT_PREFIXES) {
      const { keyValues } = await this.#group().range({ prefix }, { ...this.#call(), limit: KEYS_PER_SWEEP_MAX });
      records.push(...keyValues);
    }
    return records;
  }

  async #recover({ id, prepared }: SweepWork['recover'][number]): Promise<void> {
    const { random } = this.#options;
    const parts = new Map(prepared.participants.map((site) => [site, undefined]));
    const plan = { id, parts, decision: prepared.decision, proposer: randomId(random) };
    const finished = await run(beginRecovery(plan, this.#options), { ...this.#options, signal: this.#stopping.signal });
    if (finished.outcome === undefined) this.counters.inDoubt++;
    else this.counters[finished.outcome === 'commit' ? 'committed' : 'aborted']++;
  }

  /** Deletes the records only if no participant is still prepared, since it may need to look up the decision. */
  async #forget({ id, participants, keys }: SweepWork['forget'][number], unreachable: Set<string>): Promise<void> {
    if (participants.some((site) => unreachable.has(site))) return;
    for (const site of participants) {
      try {
        const { keyValues } = await this.#group(site).range({ key: preparedKey(id) }, this.#call());
        if (keyValues.length > 0) return;
      } catch (error) {
        unreachable.add(site);
        throw error;
      }
    }
    const { succeeded } = await this.#group().transaction(
      {
        compare: [isAbsent(preparedKey(id))],
        success: keys.map((key) => ({ op: 'delete', range: { key } })),
        failure: [],
      },
      this.#call(),
    );
    if (succeeded) this.counters.forgotten++;
  }

  async #eachOf<T>(items: T[], act: (item: T) => Promise<void>): Promise<void> {
    for (let from = 0; from < items.length && !this.#stopping.signal.aborted; from += AT_ONCE_MAX) {
      await Promise.all(items.slice(from, from + AT_ONCE_MAX).map((item) => act(item).catch(this.#options.onTrouble)));
    }
  }

  #group(site = this.#options.site): SiteGroup {
    const group = this.#options.sites.get(site);
    if (group === undefined) throw new LatticeError('COORDINATION_UNAVAILABLE', `Unknown site ${site}.`);
    return group;
  }

  #call(): { timeoutMs: number; signal: AbortSignal } {
    return { timeoutMs: this.#options.requestTimeoutMs, signal: this.#stopping.signal };
  }
}
