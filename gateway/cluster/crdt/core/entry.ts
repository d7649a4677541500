import { fnv1a } from '../../../../core/protocol/index.ts';
import type { Doc } from './doc.ts';
import type { StateValue } from './path.ts';
import type { ReplicaId } from './version-vector.ts';

/**
 * A value with the id of its write (replica and counter). An undefined value is a tombstone, kept until every replica has seen
 * it. Entries are linked by field and, in write order, by replica. The links are intrusive, since there may be a million entries.
 * A later write to the field may reuse the object, so do not keep one.
 */
export class Entry {
  readonly doc: Doc;
  /** The field's name within the document. Its first character gives the CRDT type (see path.ts). */
  readonly leaf: string;
  history: History;
  counter: number;
  /** The time of the write, from the hybrid logical clock. It starts as a float, so that V8 updates it in place. */
  stampMs = Number.NaN;
  /** Takes precedence over stampMs when ordering writes. 0, unless the write replaced a timestamp too far in the future. */
  epoch: number;
  value: StateValue | undefined;
  /** The next concurrent value of the same field. */
  sibling: Entry | undefined;
  /** Links in the writing replica's list of current entries. */
  older: Entry | undefined;
  newer: Entry | undefined;

  constructor(
    doc: Doc,
    leaf: string,
    dot: { history: History; counter: number },
    { epoch, stampMs }: { epoch: number; stampMs: number },
    value: StateValue | undefined,
  ) {
    this.doc = doc;
    this.leaf = leaf;
    this.history = dot.history;
    this.counter = dot.counter;
    this.stampMs = stampMs;
    this.epoch = epoch;
    this.value = value;
    this.sibling = undefined;
    this.older = undefined;
    this.newer = undefined;
  }

  get replica(): ReplicaId {
    return this.history.replica;
  }
}

/**
 * One replica's current entries, in write order, so that the writes that a peer lacks can be listed without a scan. Overwritten
 * entries are removed, so the cost does not grow with the time that the peer was offline.
 */
export class History {
  readonly replica: ReplicaId;
  readonly hash: number;
  /** Counter of the replica's newest known write, even if that was overwritten. */
  counter = 0;
  newest: Entry | undefined;

  constructor(replica: ReplicaId) {
    this.replica = replica;
    this.hash = fnv1a(replica);
  }

  /** Inserts the entry in order of write counter, usually at the end. */
  add(entry: Entry): void {
    let before = this.newest;
    while (before !== undefined && before.counter > entry.counter) before = before.older;
    const after = before === undefined ? this.#oldest() : before.newer;
    entry.older = before;
    entry.newer = after;
    if (before !== undefined) before.newer = entry;
    if (after === undefined) this.newest = entry;
    else after.older = entry;
  }

  remove(entry: Entry): void {
    const { older, newer } = entry;
    if (older !== undefined) older.newer = newer;
    if (newer === undefined) this.newest = older;
    else newer.older = older;
    entry.older = undefined;
    entry.newer = undefined;
  }

  /** The entries after `counter`, oldest first. */
  since(counter: number): Entry[] {
    const entries: Entry[] = [];
    for (let at = this.newest; at !== undefined && at.counter > counter; at = at.older) entries.push(at);
    return entries.reverse();
  }

  #oldest(): Entry | undefined {
    let oldest = this.newest;
    while (oldest?.older !== undefined) oldest = oldest.older;
    return oldest;
  }
}
