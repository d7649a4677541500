import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import type { AuditAuthor } from '../../cluster/audit-log/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import type { Fleet } from '../desired-config/index.ts';
import { isWaitingPlace, SHADOWS, type ShadowRecords } from './records.ts';
import { isNoQuorum } from './shadows.ts';
import { fateOf, openSettings } from './view.ts';

const POLL_MS = 500;

export interface ShadowReconcilerOptions {
  site: string;
  shared: Pick<SharedState, 'state' | 'isWhole'>;
  records: ShadowRecords;
  fleet: Pick<Fleet, 'change' | 'watchDesired'>;
  author: AuditAuthor;
  onLeadership: (listener: (fencingToken: number | undefined) => void) => () => void;
  clock: Clock;
  log: Logger;
}

/**
 * On the leader, replicates committed desired state, and commits pending settings that have no conflict. Writes use
 * compare-and-swap, so two concurrent leaders are safe.
 */
export class ShadowReconciler {
  readonly #options: ShadowReconcilerOptions;
  readonly #stops: (() => void)[] = [];
  /** Devices that may have pending settings, each with a fingerprint of its state at the last failed commit. */
  readonly #waiting = new Map<string, string>();
  #timer: OnDemandTimer | undefined;
  #leading: AbortController | undefined;
  #following: Promise<void> = Promise.resolve();

  constructor(options: ShadowReconcilerOptions) {
    this.#options = options;
  }

  start(): void {
    const { site, shared, records, clock, onLeadership } = this.#options;
    for (const key of records.keys(site)) if (records.waiting(key).size > 0) this.#waiting.set(key, '');
    this.#stops.push(
      shared.state.onChange(({ collection, key, leaf }) => {
        if (collection !== SHADOWS || !isWaitingPlace(leaf) || !key.startsWith(`${site}/`)) return;
        if (!this.#waiting.has(key)) this.#waiting.set(key, '');
        this.#timer?.arm();
      }),
      onLeadership((token) => this.#lead(token !== undefined)),
    );
    this.#timer = new OnDemandTimer(clock, POLL_MS, () => {
      if (this.#waiting.size > 0) this.#timer?.arm();
      return this.#look();
    });
    this.#timer.arm();
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    this.#timer?.cancel();
    this.#lead(false);
    await this.#following;
  }

  #lead(isLeader: boolean): void {
    this.#leading?.abort();
    this.#leading = undefined;
    if (!isLeader) return;
    const leading = new AbortController();
    this.#leading = leading;
    this.#following = Promise.all([this.#following, this.#follow(leading.signal)]).then(() => {});
  }

  /** Copies committed desired state into the CRDT state, including changes by another site or a gateway that died after committing. */
  #follow(signal: AbortSignal): Promise<void> {
    const { site, records, fleet, log } = this.#options;
    return fleet.watchDesired(
      signal,
      ({ device, desired }) => records.noteAgreed(`${site}/${device}`, desired),
      log,
      () =>
        [...records.keys(site)].map((key) => ({ device: key.slice(site.length + 1), desired: records.agreed(key) })),
    );
  }

  async #look(): Promise<void> {
    const { shared, log } = this.#options;
    const signal = this.#leading?.signal;
    if (signal === undefined || !shared.isWhole) return;
    for (const [key, hopeless] of [...this.#waiting]) {
      if (signal.aborted) return;
      try {
        await this.#settle(key, hopeless);
      } catch (error) {
        // Without a quorum, retry everything in the next pass.
        if (isNoQuorum(error)) return;
        // Also retry while a multi-site change locks the device.
        if (codeOf(error) === 'TRANSACTION_IN_DOUBT') continue;
        this.#waiting.set(key, this.#stateOf(key));
        log.warn(
          { key, code: codeOf(error), reason: messageOf(error) },
          'failed to commit the desired state of a device',
        );
      }
    }
  }

  async #settle(key: string, hopeless: string): Promise<void> {
    const { site, records, fleet, author, log } = this.#options;
    const waiting = records.waiting(key);
    if (waiting.size === 0) {
      this.#waiting.delete(key);
      return;
    }
    if (this.#stateOf(key) === hopeless) return;
    const device = key.slice(site.length + 1);
    const by = [...new Set([...waiting.values()].flat().map((one) => one.by))].join(', ');
    // Picks the pending settings that have no conflict with the KV store's current value, since the local replica may be stale.
    const [agreed] = await fleet.change(
      author,
      [{ device, settings: (desired) => openSettings(waiting, desired), isWhole: true }],
      { by },
    );
    records.noteAgreed(key, agreed);
    const isLeft = [...waiting].filter(([setting, written]) => {
      const isConflict = fateOf(setting, written, agreed) === 'conflict';
      if (!isConflict) records.settle(key, setting, written);
      return isConflict;
    });
    if (isLeft.length === 0) return;
    this.#waiting.set(key, this.#stateOf(key));
    const settings = isLeft.map(([setting]) => setting);
    log.warn({ device, settings }, 'conflicting desired state after a network partition; resolve it manually');
  }

  /** A fingerprint, to skip devices that have not changed since a failed attempt. */
  #stateOf(key: string): string {
    const { records } = this.#options;
    return JSON.stringify([...records.waiting(key), records.agreed(key)?.version]);
  }
}
