import type { KeyRange, WatchBatch, WatchEvent } from '../../../../core/protocol/kv-store.ts';
import { rangeIncludes } from './keys.ts';

/** The retained history, provided by the state machine. */
export interface WatchHistory {
  readonly revision: number;
  /** The oldest revision that can be watched from. */
  readonly compactedRevision: number;
  /** The revision's events in order. */
  eventsAt(revision: number): WatchEvent[];
}

/** A watcher's next events. `more`: further batches are ready. `compacted`: its next revision is gone, so it was cancelled. */
export type Taken =
  { type: 'batches'; batches: WatchBatch[]; more: boolean } | { type: 'compacted'; compactedRevision: number };

interface Watcher {
  readonly id: string;
  readonly range: KeyRange;
  /** The next revision to deliver. Unless `behind` is set, the watcher has caught up and waits for a new revision. */
  nextRevision: number;
  behind: boolean;
}

/**
 * Delivers to each watcher the revisions that touch its range: complete, in order and exactly once. A watcher is a cursor into
 * the history, with no queue, so a slow one costs nothing. If compaction overtakes it, it is notified (like etcd's "unsynced"
 * watchers).
 */
export class WatchHub {
  readonly #history: WatchHistory;
  readonly #watchers = new Map<string, Watcher>();
  /** Single-key watchers by key. Most watch one key, so a change need not scan them all. */
  readonly #byKey = new Map<string, Set<Watcher>>();
  readonly #ofRanges = new Set<Watcher>();
  #compactedCount = 0;

  constructor(history: WatchHistory) {
    this.#history = history;
  }

  get size(): number {
    return this.#watchers.size;
  }

  /** Total watchers overtaken by compaction. */
  get compactedCount(): number {
    return this.#compactedCount;
  }

  /**
   * Adds a watcher from `fromRevision` (default: the next one). The id must be unused. Returns true if history is already
   * available to take.
   */
  watch(id: string, range: KeyRange, fromRevision = this.#history.revision + 1): boolean {
    const behind = fromRevision <= this.#history.revision;
    const watcher = { id, range, nextRevision: fromRevision, behind };
    this.#watchers.set(id, watcher);
    if ('key' in range) {
      const sameKey = this.#byKey.get(range.key);
      if (sameKey) sameKey.add(watcher);
      else this.#byKey.set(range.key, new Set([watcher]));
    } else {
      this.#ofRanges.add(watcher);
    }
    return behind;
  }

  cancel(id: string): void {
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    this.#watchers.delete(id);
    this.#ofRanges.delete(watcher);
    if (!('key' in watcher.range)) return;
    const sameKey = this.#byKey.get(watcher.range.key);
    sameKey?.delete(watcher);
    if (sameKey?.size === 0) this.#byKey.delete(watcher.range.key);
  }

  /** Announces a new revision. Returns the idle watchers that now have events to take. */
  publish({ revision, events }: WatchBatch): string[] {
    const woken: string[] = [];
    const wake = (watcher: Watcher) => {
      if (watcher.behind || watcher.nextRevision > revision) return;
      watcher.behind = true;
      watcher.nextRevision = revision;
      woken.push(watcher.id);
    };
    for (const event of events) this.#byKey.get(keyOf(event))?.forEach(wake);
    for (const watcher of this.#ofRanges) {
      if (!watcher.behind && events.some((event) => rangeIncludes(watcher.range, keyOf(event)))) wake(watcher);
    }
    return woken;
  }

  /** Call when a leader's snapshot has replaced the history, adding revisions that watchers have not seen. Returns those to wake. */
  replaced(previousRevision: number): string[] {
    const woken: string[] = [];
    for (const watcher of this.#watchers.values()) {
      if (watcher.behind) continue;
      watcher.nextRevision = Math.max(watcher.nextRevision, previousRevision + 1);
      watcher.behind = watcher.nextRevision <= this.#history.revision;
      if (watcher.behind) woken.push(watcher.id);
    }
    return woken;
  }

  /** The watcher's next complete revisions, until eventsMax events are collected or revisionsMax revisions are scanned. */
  take(id: string, { eventsMax = 1_000, revisionsMax = 10_000 } = {}): Taken {
    const watcher = this.#watchers.get(id);
    const batches: WatchBatch[] = [];
    if (!watcher?.behind) return { type: 'batches', batches, more: false };
    const { revision: newest, compactedRevision } = this.#history;
    if (watcher.nextRevision < compactedRevision) {
      this.cancel(id);
      this.#compactedCount++;
      return { type: 'compacted', compactedRevision };
    }
    let revision = watcher.nextRevision;
    const end = Math.min(newest, revision + revisionsMax - 1);
    for (let count = 0; revision <= end && count < eventsMax; revision++) {
      const events = this.#history.eventsAt(revision).filter((event) => rangeIncludes(watcher.range, keyOf(event)));
      if (events.length > 0) batches.push({ revision, events });
      count += events.length;
    }
    watcher.nextRevision = revision;
    watcher.behind = revision <= newest;
    return { type: 'batches', batches, more: watcher.behind };
  }
}

function keyOf(event: WatchEvent): string {
  return event.type === 'put' ? event.keyValue.key : event.key;
}
