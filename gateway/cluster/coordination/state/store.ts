import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { KeyRange, KeyValue, WatchBatch, WatchEvent } from '../../../../core/protocol/kv-store.ts';
import { changeBytes, type KeyHistory, lastAt, unlessTombstone } from './key-history.ts';
import { KeyIndex } from './key-index.ts';
import { rangeIncludes, rangeStart } from './keys.ts';

/** As in etcd: an empty store is at revision 1, and the first change makes it 2. */
const FIRST_REVISION = 1;

/**
 * A multi-version KV store. A revision is one transaction's changes, with at most one change per key. Changes are visible
 * immediately and become a revision on `commit`.
 *
 * History is indexed twice: by key, for past reads, and by revision, for watches and so that compaction visits only changed keys.
 */
export class MvccStore {
  readonly #index = new KeyIndex<KeyHistory>();
  /** The changes of each revision from #logFrom on, in order. */
  #log: KeyValue[][] = [];
  #logFrom = FIRST_REVISION + 1;
  /** For each revision in #log, the size of its tombstones and of the values that it replaced. */
  #replacedBytes: number[] = [];
  #uncommittedBytes = 0;
  #uncommitted: KeyValue[] = [];
  #uncommittedEvents: WatchEvent[] = [];
  #revision = FIRST_REVISION;
  #compactedRevision = 0;
  #keys = 0;
  #bytes = 0;
  #historyBytes = 0;

  get revision(): number {
    return this.#revision;
  }

  /** The oldest retained revision; earlier ones cannot be read or watched. */
  get compactedRevision(): number {
    return this.#compactedRevision;
  }

  get keys(): number {
    return this.#keys;
  }

  /** Total size, including history. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Size of replaced values and tombstones, which only past reads and watches need. */
  get historyBytes(): number {
    return this.#historyBytes;
  }

  /** The oldest revision to compact to that leaves at most historyBytesMax of history. */
  revisionLeaving(historyBytesMax: number): number {
    let left = this.#historyBytes;
    const at = this.#replacedBytes.findIndex((bytes) => {
      left -= bytes;
      return left <= historyBytesMax;
    });
    return at === -1 ? this.#revision : this.#logFrom + at;
  }

  get changed(): boolean {
    return this.#uncommitted.length > 0;
  }

  get(key: string): KeyValue | undefined {
    return unlessTombstone(this.#index.get(key)?.changes.at(-1));
  }

  /** Reads up to `limit` keys in order, as of `revision` (default: the newest). Throws REVISION_COMPACTED or REVISION_IN_FUTURE. */
  range(range: KeyRange, options: { revision?: number; limit?: number } = {}) {
    const { revision, limit = Number.POSITIVE_INFINITY } = options;
    if (revision !== undefined) this.#checkReadable(revision);
    const keyValues: KeyValue[] = [];
    for (const history of this.#histories(range)) {
      const found = unlessTombstone(
        revision === undefined ? history.changes.at(-1) : history.changes[lastAt(history.changes, revision)],
      );
      if (found === undefined) continue;
      if (keyValues.length === limit) return { keyValues, hasMore: true };
      keyValues.push(found);
    }
    return { keyValues, hasMore: false };
  }

  /** Returns the previous value, if any. */
  put(key: string, value: string, leaseId: string): KeyValue | undefined {
    const history = this.#index.get(key);
    const previous = unlessTombstone(history?.changes.at(-1));
    const modRevision = this.#revision + 1;
    const keyValue: KeyValue = {
      // Reuse the stored key string to save memory.
      key: history?.key ?? key,
      value,
      createRevision: previous?.createRevision ?? modRevision,
      modRevision,
      version: (previous?.version ?? 0) + 1,
      leaseId,
    };
    this.#change(history, keyValue);
    this.#uncommittedEvents.push(previous ? { type: 'put', keyValue, previous } : { type: 'put', keyValue });
    return previous;
  }

  /** Returns the deleted entries in key order. */
  delete(range: KeyRange): KeyValue[] {
    const deleted = this.range(range).keyValues;
    const revision = this.#revision + 1;
    for (const previous of deleted) {
      const { key } = previous;
      const tombstone = { key, value: '', createRevision: 0, modRevision: revision, version: 0, leaseId: '' };
      this.#change(this.#index.get(key), tombstone);
      this.#uncommittedEvents.push({ type: 'delete', key, revision, previous });
    }
    return deleted;
  }

  /** Turns the uncommitted changes into a revision; undefined if there are none. */
  commit(): WatchBatch | undefined {
    if (this.#uncommitted.length === 0) return undefined;
    const events = this.#uncommittedEvents;
    this.#revision++;
    this.#log.push(this.#uncommitted);
    this.#replacedBytes.push(this.#uncommittedBytes);
    this.#uncommitted = [];
    this.#uncommittedBytes = 0;
    this.#uncommittedEvents = [];
    return { revision: this.#revision, events };
  }

  /** The events of a retained revision. The oldest one lacks previous values. */
  eventsAt(revision: number): WatchEvent[] {
    const changes = this.#log[revision - this.#logFrom] ?? [];
    return changes.map((change): WatchEvent => {
      const kept = this.#index.get(change.key)!.changes;
      const previous = unlessTombstone(kept[lastAt(kept, revision) - 1]);
      const before = previous ? { previous } : {};
      if (change.version === 0) return { type: 'delete', key: change.key, revision, ...before };
      return { type: 'put', keyValue: change, ...before };
    });
  }

  /** Drops history before the revision. Throws REVISION_COMPACTED or REVISION_IN_FUTURE. */
  compact(revision: number): void {
    this.#checkReadable(revision);
    if (revision === this.#compactedRevision) throw compacted(revision, this.#compactedRevision);
    this.#compactedRevision = revision;
    const through = Math.max(0, revision - this.#logFrom + 1);
    for (const changes of this.#log.slice(0, through)) {
      for (const { key } of changes) this.#trim(key);
    }
    this.#log.splice(0, Math.max(0, through - 1));
    this.#replacedBytes.splice(0, Math.max(0, through - 1));
    this.#logFrom = Math.max(this.#logFrom, revision);
  }

  /** Yields, in key order, the values written before the oldest retained revision. */
  *settled(): Generator<KeyValue> {
    for (const { changes } of this.#index.from('')) {
      if (changes[0]!.modRevision < this.#logFrom) yield changes[0]!;
    }
  }

  /** The changes of every retained revision, oldest first. */
  history(): readonly (readonly KeyValue[])[] {
    return this.#log;
  }

  /** Rebuilds a store from the output of settled() and history(). */
  static restore(from: {
    revision: number;
    compactedRevision: number;
    settled: Iterable<KeyValue>;
    history: KeyValue[][];
  }): MvccStore {
    const store = new MvccStore();
    for (const keyValue of from.settled) store.#change(undefined, keyValue);
    store.#uncommittedBytes = 0;
    for (const changes of from.history) {
      for (const change of changes) store.#change(store.#index.get(change.key), change);
      store.#replacedBytes.push(store.#uncommittedBytes);
      store.#uncommittedBytes = 0;
    }
    store.#uncommitted = [];
    store.#log = from.history;
    store.#logFrom = from.revision - from.history.length + 1;
    store.#revision = from.revision;
    store.#compactedRevision = from.compactedRevision;
    return store;
  }

  #change(history: KeyHistory | undefined, change: KeyValue): void {
    const replaced = unlessTombstone(history?.changes.at(-1));
    if (history) history.changes.push(change);
    else this.#index.add({ key: change.key, changes: [change] });
    this.#keys += Number(change.version > 0) - Number(replaced !== undefined);
    const bytes = changeBytes(change.key, change.value);
    this.#bytes += bytes;
    const pastBytes =
      (change.version === 0 ? bytes : 0) + (replaced === undefined ? 0 : changeBytes(replaced.key, replaced.value));
    this.#historyBytes += pastBytes;
    this.#uncommittedBytes += pastBytes;
    this.#uncommitted.push(change);
  }

  /**
   * Drops a key's versions that compaction has made obsolete. A tombstone at the compacted revision stays, since it can still be
   * watched.
   */
  #trim(key: string): void {
    const history = this.#index.get(key);
    if (history === undefined) return;
    const last = lastAt(history.changes, this.#compactedRevision);
    const newest = history.changes[last];
    if (newest === undefined) return;
    const gone = newest.version === 0 && newest.modRevision < this.#compactedRevision;
    for (const change of history.changes.splice(0, gone ? last + 1 : last)) {
      const bytes = changeBytes(change.key, change.value);
      this.#bytes -= bytes;
      this.#historyBytes -= bytes;
    }
    if (history.changes.length === 0) this.#index.delete(key);
  }

  #checkReadable(revision: number): void {
    if (revision < this.#compactedRevision) throw compacted(revision, this.#compactedRevision);
    if (revision > this.#revision) {
      throw new LatticeError(
        'REVISION_IN_FUTURE',
        `Revision ${revision} was requested; the current revision is ${this.#revision}.`,
      );
    }
  }

  *#histories(range: KeyRange): Generator<KeyHistory> {
    if ('key' in range) {
      const history = this.#index.get(range.key);
      if (history) yield history;
      return;
    }
    for (const history of this.#index.from(rangeStart(range))) {
      if (!rangeIncludes(range, history.key)) return;
      yield history;
    }
  }
}

function compacted(revision: number, compactedRevision: number): LatticeError {
  const detail = `Revision ${revision} was requested; history begins at ${compactedRevision}.`;
  return new LatticeError('REVISION_COMPACTED', detail);
}
