import { z } from 'zod';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { CallOptions, Coordinator, KeyValue } from '../coordination/index.ts';

/*
 * Detects a rollback: an operator has restored the engine (etcd or ZooKeeper) from a snapshot. The engine's revision then drops, but other
 * clients' writes may raise it again before a gateway looks. So each gateway also rewrites a marker key after its changes, and saves the
 * marker's revision on its own disk. A marker that is older than the saved revision proves a rollback.
 *
 * Revisions are fencing tokens and must not repeat. After a rollback, the gateway therefore writes one key repeatedly until the engine's
 * revision has passed the lost ones, and then revokes the older leases.
 */

/**
 * The common prefix of the marker keys, FLOOR_KEY and the gateways' address keys. A site that has run always has such a key, so finding
 * none means data loss. Backups omit these keys.
 */
const PREFIX = 'lattice/gateways';
const MARKER_PREFIX = `${PREFIX}-marker/`;
/** Holds the revision to which etcd or ZooKeeper must be raised after the latest rollback, so that no lost revision number is reused. */
const FLOOR_KEY = `${PREFIX}-floor`;
/** How far the revision on disk may lag the highest one seen, to save disk writes. Recovery skips this many extra revisions. */
const REVISION_MARGIN = 1_000;
const WRITES_IN_FLIGHT = 48;

export const progressSchema = z.object({
  /** The highest revision that this gateway has seen. */
  revision: z.int(),
  markerRevision: z.int(),
  /** The revision of this gateway's latest write under each key prefix, such as `lattice/site`. Used to report what a rollback lost. */
  changed: z.record(z.string(), z.int()),
});
type Progress = z.infer<typeof progressSchema>;

export interface RollbackOptions {
  driver: string;
  name: string;
  clock: Clock;
  saved: Progress | undefined;
  /** Never rejects. */
  save(progress: Progress): Promise<void>;
  /** Called after a rollback, before recovery raises the engine's revision to `floor`. Called again if the recovery is retried. */
  onLoss(description: string, floor: number): Promise<void>;
}

export class RollbackDetector {
  /** Whether `verify` has found the engine's data intact. False again from the detection of lost data until the recovery. */
  isVerified = false;
  /**
   * The revision to which the engine was raised after the latest rollback, or 0. A watch cannot resume at or below it, since the watcher
   * may have seen changes that were rolled back.
   */
  floor = 0;
  #history = new AbortController();
  readonly #engine: Coordinator;
  readonly #options: RollbackOptions;
  readonly #markerKey: string;
  readonly #progress: Progress;
  #savedRevision: number;
  #hasChanges = true;
  #recovery: { floor: number; loss?: string } | undefined;

  constructor(engine: Coordinator, options: RollbackOptions) {
    this.#engine = engine;
    this.#options = options;
    this.#markerKey = MARKER_PREFIX + options.name;
    this.#progress = options.saved ?? { revision: 0, markerRevision: 0, changed: {} };
    this.#savedRevision = this.revision;
  }

  get revision(): number {
    return this.#progress.revision;
  }

  /** Aborts the next time that the engine is found to have been rolled back or to have lost its keys. */
  get lost(): AbortSignal {
    return this.#history.signal;
  }

  /** Records a revision, so that a later rollback below it is detected. Await it before passing the revision on to a caller. */
  async observe(revision: number, changedKeys: readonly string[] = []): Promise<void> {
    this.#progress.revision = Math.max(this.revision, revision);
    for (const key of changedKeys)
      this.#progress.changed[/^lattice\/[^/]+/.exec(key)?.[0] ?? 'user keys or locks'] = revision;
    this.#hasChanges ||= changedKeys.length > 0;
    if (revision > this.#savedRevision + REVISION_MARGIN) await this.save();
  }

  async save(): Promise<void> {
    const { revision } = this;
    await this.#options.save(this.#progress);
    this.#savedRevision = revision;
  }

  /** Rejects with COORDINATION_UNAVAILABLE while the engine lacks data that it had, and with the engine's own errors. */
  async verify(options?: CallOptions): Promise<void> {
    const { revision: seen, markerRevision } = this.#progress;
    const { keyValues, revision } = await this.#engine.range({ prefix: PREFIX }, options);
    const [marker, storedFloor] = [this.#markerKey, FLOOR_KEY].map((name) => keyValues.find(({ key }) => key === name));
    const floor = Number(storedFloor?.value ?? 0);
    if (keyValues.length === 0 && markerRevision > 0)
      this.#refuse("has lost all of this site's keys; restore a snapshot or a backup");
    if (revision < seen || (marker?.modRevision ?? 0) < markerRevision)
      this.#recovery ??= { floor: Math.max(floor, this.revision + REVISION_MARGIN), loss: this.#describe(marker) };
    else if (revision < floor) this.#recovery ??= { floor };
    if (this.#recovery !== undefined)
      this.#refuse(`was rolled back; raising its revision from ${revision} to ${this.#recovery.floor}`);
    // A new value in FLOOR_KEY means that a gateway has recovered from a rollback since the last check, so open watches must end.
    if (floor !== this.floor) this.#endHistory();
    this.floor = floor;
    this.isVerified = true;
    await this.observe(revision);
  }

  /**
   * Recovers from a detected rollback, and checks for a new one. After changes, it also rewrites this gateway's marker key, whose revision
   * reveals a later rollback. Call it periodically, one call at a time.
   */
  async maintain(): Promise<void> {
    if (this.#recovery !== undefined) await this.#recover(this.#recovery);
    await this.verify();
    if (this.#hasChanges) await this.#mark(this.#progress.markerRevision);
  }

  async #recover({ floor, loss }: { floor: number; loss?: string }): Promise<void> {
    const engine = this.#engine;
    if (loss !== undefined) await this.#options.onLoss(loss, floor);
    const raise = async (): Promise<void> => {
      for (let revision = 0; revision < floor;) ({ revision } = await engine.put(FLOOR_KEY, String(floor)));
    };
    await Promise.all(Array.from({ length: WRITES_IN_FLIGHT }, raise));
    const { keyValues } = await engine.range({ prefix: '' });
    const stale = keyValues.filter(({ leaseId, createRevision }) => leaseId !== '' && createRevision <= floor);
    for (const leaseId of new Set(stale.map((each) => each.leaseId))) await engine.revokeLease(leaseId);
    await this.#mark(0);
    this.#recovery = undefined;
  }

  /**
   * Rewrites this gateway's marker key, unless its revision is below `revisionMin`. Such a marker is the evidence of a rollback since the
   * last check, and overwriting it would hide the rollback.
   */
  async #mark(revisionMin: number): Promise<void> {
    const key = this.#markerKey;
    const { succeeded, revision } = await this.#engine.transaction({
      compare: revisionMin > 0 ? [{ key, target: 'modRevision', op: '>', value: revisionMin - 1 }] : [],
      success: [{ op: 'put', key, value: new Date(this.#options.clock.wallMs()).toISOString() }],
      failure: [],
    });
    if (!succeeded) return;
    this.#hasChanges = Object.values(this.#progress.changed).some((changed) => changed > revision);
    this.#progress.markerRevision = revision;
    this.#progress.revision = Math.max(this.revision, revision);
    await this.save();
  }

  #describe(marker: KeyValue | undefined): string {
    const groups = Object.entries(this.#progress.changed).flatMap(([group, at]) =>
      at > (marker?.modRevision ?? 0) ? [group] : [],
    );
    const state = marker ? `about revision ${marker.modRevision} of ${marker.value}` : 'an earlier state';
    const own = groups.length > 0 ? `, including this gateway's to ${groups.sort().join(', ')}` : '';
    return `${this.#options.driver} went back from revision ${this.revision} to ${state}. Later changes are lost${own}.`;
  }

  #refuse(reason: string): never {
    const { driver } = this.#options;
    this.isVerified = false;
    this.#endHistory();
    throw new LatticeError('COORDINATION_UNAVAILABLE', `${driver} ${reason}. See docs/${driver}.md.`);
  }

  #endHistory(): void {
    this.#history.abort();
    this.#history = new AbortController();
  }
}
