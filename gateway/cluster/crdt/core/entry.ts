import { fnv1a } from '../../../../core/protocol/index.ts';
import type { Doc } from './doc.ts';
import type { StateValue } from './path.ts';
import type { ReplicaId } from './version-vector.ts';

/**
 * A value with the dot of the write that made it. Undefined stands for a removal, which is kept until everybody knows of it.
 * Entries of one leaf form a chain, those of one replica a list in the order of its writes; both are kept in the entries themselves, since
 * there may be a million of them.
 */
export class Entry {
  readonly doc: Doc;
  /** With its kind in front. */
  readonly leaf: string;
  readonly history: History;
  readonly counter: number;
  /** By the hybrid logical clock. */
  readonly stampMs: number;
  /** Above the stamp in the order of writes: 0, but for what overwrote a stamp beyond belief. */
  readonly epoch: number;
  readonly value: StateValue | undefined;
  /** The next concurrent value of this leaf. */
  sibling: Entry | undefined;
  /** The neighbours among the entries of this replica that are still there. */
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
 * The writes of one replica whose values still stand, in order. What is newer than a given write is found at the end, in as many steps as
 * there are such values: overwritten ones are gone, so this does not grow with the time that a peer was away.
 */
export class History {
  readonly replica: ReplicaId;
  /** Of its name. */
  readonly hash: number;
  /** Number of its newest write that is known, whether its value still stands or not. */
  counter = 0;
  newest: Entry | undefined;

  constructor(replica: ReplicaId) {
    this.replica = replica;
    this.hash = fnv1a(replica);
  }

  /** Mostly at the end; an older one finds its place. */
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

  /** Those after that write, the oldest first. */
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
