import type { Logger } from 'pino';
import { z } from 'zod';
import { codeOf, LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import { type Clock, delay, waitAtMost } from '../../../../core/base/time/index.ts';
import type { Coordinator, KeyValue, Operation } from '../../../cluster/coordination/index.ts';
import type { DeviceNames } from '../../../edits/index.ts';
import { Committer, HEAD_KEY } from '../../notifications/index.ts';
import type { Watcher } from '../evaluation/watcher.ts';
import { Mirror } from '../state/mirror.ts';
import { probeKey, withoutAcks } from '../state/records.ts';
import { INTERVAL_MS, type Loops } from './loops.ts';
import { type MergeOptions, mergeChanges } from './merge.ts';

const EVENT_SAVE_MS = 250;
const PROBE_TIMEOUT_MS = 3_000;
/** Longer than an election takes. */
const ALONE_AFTER_MS = 6_000;
const SAVE_MS = 5_000;
const CONFLICTS = { max: 20, waitMs: 50 };

const keyValues = z.array(z.custom<KeyValue>());
const values = z.object({
  metrics: z.record(z.string(), z.union([z.number(), z.boolean(), z.string(), z.null()])),
  atMs: z.number(),
  isRenamed: z.boolean().optional(),
});
/** A gateway's copy of the alert keys on its own disk. `base` is present while the copy has changes to merge. */
export const savedSchema = z.object({
  version: z.literal(1),
  records: keyValues,
  base: keyValues.optional(),
  /** By device, the values that await evaluation. */
  waiting: z
    .array(z.tuple([z.string(), values]))
    .optional()
    .catch(undefined),
});
export type SavedAlerts = z.infer<typeof savedSchema>;

export interface FallbackOptions extends Pick<MergeOptions, 'record'> {
  gateway: string;
  group: Coordinator;
  names: DeviceNames;
  mirror: Mirror;
  loops: Loops;
  waiting: () => Pick<Watcher['waiting'], 'snapshot' | 'restore'>;
  disk: { load(): Promise<SavedAlerts | undefined>; save(text: string): Promise<void> };
  /**
   * Whether this gateway's disk rejects writes. If so, the KV store's health check writes instead of reading: a leader with a full disk
   * still serves reads, so the failure would otherwise show only when an alert is written.
   */
  isDiskUnwritable?: () => boolean;
  /** Called when the mirror or the mode has changed; for the mode, after `onMode`. */
  onChange: () => void;
  onMode: (before: Fallback['mode']) => void;
  clock: Clock;
  log: Logger;
}

/**
 * Keeps alerting going while the KV store is unavailable. The mirror then stops following the store, and transactions apply to
 * the mirror alone, so the evaluator and the dispatcher run unchanged. When the store accepts a write again, the changes are merged.
 */
export class Fallback implements Pick<Coordinator, 'transaction'> {
  mode: 'shared' | 'alone' | 'merging' = 'shared';
  /** The start (monotonic time) and latest cause of the present run of failed probes. */
  failure: { sinceMs: number; reason: string } | undefined;
  readonly #options: FallbackOptions;
  /** The replicated state from which the local changes began. */
  #base: Mirror | undefined;
  #following = new AbortController();
  /** After a failed write the probe writes too, since a leader with a full disk still serves reads. */
  #hasWriteFailed = false;
  readonly #users: (() => boolean)[] = [];
  /** Whether the mirror or the waiting values may differ from the copy on disk. */
  #isUnsaved = false;
  #saved = { atMs: Number.NEGATIVE_INFINITY, rulesVersion: 0 };
  #savedText: string | undefined;
  #isDiskRead = false;
  readonly #inTurn = serial();

  constructor(options: FallbackOptions) {
    this.#options = options;
  }

  /** Whether there may be alerts to evaluate or to deliver. */
  get isInUse(): boolean {
    const { revision, rules, states, inbox, queue } = this.#options.mirror;
    return revision === 0 || rules.size + states.size + inbox.size + queue.size > 0 || this.mode !== 'shared';
  }

  get isProbing(): boolean {
    return this.isInUse || this.#users.some((isNeeded) => isNeeded());
  }

  /** Keeps probing the KV store while `isNeeded()` is true, even without alert rules. `isNeeded` is called again when a KV key changes. */
  keepProbing(isNeeded: () => boolean): void {
    this.#users.push(isNeeded);
    this.#options.loops.wake();
  }

  noteUnsaved(): void {
    if (!this.#isUnsaved) this.#options.loops.wake();
    this.#isUnsaved = true;
  }

  start(): void {
    const { loops } = this.#options;
    const [isProbing, isUnsaved] = [() => this.isProbing, () => this.#isUnsaved];
    loops.add(
      this.#load(loops.signal).then(() => loops.every(INTERVAL_MS.probe, isProbing, () => this.#check(loops.signal))),
    );
    loops.every(INTERVAL_MS.round, isUnsaved, () => this.#saveIfDue());
  }

  async #load(signal: AbortSignal): Promise<void> {
    const { disk, mirror } = this.#options;
    const saved = await disk.load();
    [this.#savedText, this.#isDiskRead] = [saved && JSON.stringify(saved), true];
    // The saved rules apply to the backlog that arrives before the KV store responds. They do not count as loaded.
    mirror.load(saved?.records.map(withoutAcks) ?? [], 0);
    this.#options.waiting().restore(saved?.waiting ?? []);
    this.#options.onChange();
    if (saved?.base === undefined) this.#follow(signal);
    else this.#detach(saved.base.map(withoutAcks));
  }

  readonly transaction: Coordinator['transaction'] = async (transaction, options) => {
    const { group, mirror } = this.#options;
    if (this.mode === 'merging') throw new LatticeError('COORDINATION_UNAVAILABLE', 'The alert state is being merged.');
    if (this.mode === 'shared') {
      return group.transaction(transaction, options).catch((error: unknown) => {
        this.#hasWriteFailed ||= !options?.signal?.aborted;
        throw error;
      });
    }
    const [{ compare, success, failure }, { sequence, delivered }] = [transaction, mirror.head];
    const succeeded = compare.every(({ key, target, value }) => (mirror.records.get(key)?.[target] ?? 0) === value);
    mirror.applyLocally(succeeded ? success : failure);
    this.#changed();
    // The merge after a crash must know what was sent. So this saves a new event before it is sent, and an older one once it is delivered.
    const isOlder = (each: Operation): boolean => each.op === 'put' && this.#base?.queue.has(each.key) === true;
    const mustSave =
      mirror.head.sequence !== sequence || (mirror.head.delivered !== delivered && success.some(isOlder));
    // A failing disk must not hold up the alert.
    if (mustSave) await waitAtMost(this.#options.clock, EVENT_SAVE_MS, this.save());
    return { succeeded, revision: mirror.revision, results: [] };
  };

  /** Probes the KV store and switches the mode. */
  async #check(signal: AbortSignal): Promise<void> {
    const { gateway, group, clock } = this.#options;
    const startedMs = clock.monotonicMs();
    const call = { signal, timeoutMs: PROBE_TIMEOUT_MS };
    try {
      await group.get(HEAD_KEY, call);
      if (this.#hasWriteFailed || this.#options.isDiskUnwritable?.()) await group.put(probeKey(gateway), '0', call);
      this.#hasWriteFailed = false;
      if (this.#base !== undefined) await this.#rejoin(this.#base, signal);
      this.failure = undefined;
    } catch (error) {
      if (signal.aborted) return;
      this.failure = { sinceMs: this.failure?.sinceMs ?? startedMs, reason: codeOf(error) };
      this.#hasWriteFailed ||= this.mode === 'merging';
      if (this.mode === 'merging') this.#switchTo('alone');
      if (this.mode === 'shared' && clock.monotonicMs() - this.failure.sinceMs >= ALONE_AFTER_MS) this.#detach();
    }
  }

  /** Never rejects: on a full disk the previous copy stays, and the next call tries again. */
  save(): Promise<void> {
    return this.#inTurn(() => this.#write());
  }

  async #write(): Promise<void> {
    const { mirror, disk, log } = this.#options;
    if (!this.#isUnsaved || !this.#isDiskRead) return;
    this.#isUnsaved = false;
    const base = this.#base;
    const records = mirror.essentials(base?.head.sequence);
    const waiting = this.#options.waiting().snapshot();
    const saved: SavedAlerts = {
      version: 1,
      records,
      base: base?.essentials(),
      ...(waiting.length > 0 && { waiting }),
    };
    const text = JSON.stringify(saved);
    if (text === this.#savedText || (this.#savedText === undefined && records.length + waiting.length === 0)) return;
    try {
      await disk.save(text);
      this.#savedText = text;
    } catch (error) {
      this.#isUnsaved = true;
      log.debug({ code: codeOf(error), reason: messageOf(error) }, 'failed to save the alert state; retrying');
    }
  }

  /** A rule change skips the wait between saves, since a gateway that restarts without a quorum has only the rules on its disk. */
  async #saveIfDue(): Promise<void> {
    const [atMs, { rulesVersion }] = [this.#options.clock.monotonicMs(), this.#options.mirror];
    if (rulesVersion === this.#saved.rulesVersion && atMs - this.#saved.atMs < SAVE_MS) return;
    this.#saved = { atMs, rulesVersion };
    await this.save();
  }

  #follow(signal: AbortSignal): void {
    this.#following = new AbortController();
    void this.#options.mirror.run(AbortSignal.any([signal, this.#following.signal]), () => this.#changed());
  }

  #detach(base?: KeyValue[]): void {
    const { mirror, log } = this.#options;
    this.#following.abort();
    mirror.revision ||= 1;
    this.#base = new Mirror(this.#options);
    this.#base.load(base ?? mirror.essentials(), 1);
    if (mirror.rules.size > 0) log.warn('the KV store is unavailable; this gateway sends alerts on its own');
    this.#switchTo('alone');
  }

  async #rejoin(base: Mirror, signal: AbortSignal): Promise<void> {
    const { group, mirror, clock, log } = this.#options;
    const shared = new Mirror(this.#options);
    const done = new AbortController();
    try {
      await new Promise<void>((resolve, reject) => {
        void shared.run(AbortSignal.any([signal, done.signal]), resolve, reject).then(() => reject(signal.reason));
      });
      this.#switchTo('merging');
      const committer = new Committer(group, shared);
      for (const change of mergeChanges({ ...this.#options, base, local: mirror, shared })) {
        for (let conflicts = 0; ; conflicts++) {
          try {
            await committer.commit(change, signal);
            break;
          } catch (error) {
            if (codeOf(error) !== 'FENCED' || conflicts === CONFLICTS.max) throw error;
            await delay(clock, CONFLICTS.waitMs, signal);
          }
        }
      }
    } finally {
      done.abort();
    }
    mirror.load([...shared.records.values()], shared.revision);
    this.#base = undefined;
    if (mirror.rules.size > 0) log.info('the KV store is available again; merged the alert state');
    this.#follow(signal);
    this.#switchTo('shared');
  }

  #switchTo(mode: Fallback['mode']): void {
    const before = this.mode;
    this.mode = mode;
    this.#options.onMode(before);
    this.#changed();
  }

  #changed(): void {
    this.#isUnsaved = true;
    this.#options.onChange();
  }
}
