import { type Act, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Compare, KeyValue, Operation, ReadOptions } from '../cluster/coordination/index.ts';
import {
  assertRevision,
  type CollectionDeps,
  type Declaration,
  recordIn,
  revisionOf,
  storedValue,
} from './declaration.ts';

/** One attempt at a change. It commits only if nothing that it has read or set has changed meanwhile. */
export interface Draft<T> {
  /** Throws RECORD_CHANGED if the record no longer has the `revision` that the user read. */
  get(id: string, revision?: string): Promise<T | undefined>;
  /** Reads all records. Concurrent changes are detected through `Declaration.head`, a KV key that every change to the collection writes. */
  all(): Promise<Map<string, T>>;
  /** Undefined deletes the record. */
  set(id: string, record: T | undefined): void;
  /** Further writes in the same transaction. */
  writes: Operation[];
  /** The audit event to commit with the change. If unset, the change is not audited. */
  act?: Act | undefined;
}

/** A record to change, and its revision as the user read it. */
export type Target = { id: string; revision?: string | undefined };

type EntryOf = (key: string) => Promise<KeyValue | undefined>;

/**
 * Computes a record's new value from its stored value, `known`, which is undefined if the record is missing or damaged. `draft.modRevision` is
 * the record's KV revision, and is 0 only if the record is missing.
 */
type Next<T, After> = (
  known: T | undefined,
  draft: Draft<T> & { modRevision: number; entryOf: EntryOf },
) => After | Promise<After>;

export const isSame = (one: unknown, other: unknown): boolean => JSON.stringify(one) === JSON.stringify(other);

/** Reads and writes one kind of record, such as alert rules, in the KV store. It has no cache, and rejects with the KV store's errors. */
export class Collection<T = unknown> {
  readonly declaration: Declaration<T>;
  readonly #deps: CollectionDeps;

  constructor(declaration: Declaration<T>, deps: CollectionDeps) {
    this.declaration = declaration;
    this.#deps = deps;
  }

  async get(id = '', options?: ReadOptions): Promise<T | undefined> {
    return this.#recordIn(await this.#deps.group.get(this.declaration.prefix + id, options));
  }

  /** The records whose ids begin with `under`, by id, and the ids of the damaged ones. */
  async read(options?: ReadOptions, under = '') {
    const { prefix } = this.declaration;
    const range = prefix.endsWith('/') ? { prefix: prefix + under } : { key: prefix };
    const { keyValues, revision } = await this.#deps.group.range(range, options);
    const [records, damaged] = [new Map<string, T>(), [] as string[]];
    for (const entry of keyValues) {
      const [id, record] = [entry.key.slice(prefix.length), this.#recordIn(entry)];
      if (record !== undefined) records.set(id, record);
      else damaged.push(id);
    }
    return { records, damaged, revision };
  }

  /** Replaces a record with what `next` returns for its latest version. If `next` returns undefined, the record is deleted. */
  change<After extends T | undefined>(target: string | Target, act: Act | undefined, next: Next<T, After>) {
    const { id, revision } = typeof target === 'string' ? { id: target } : target;
    return this.transact(async (draft, entryOf) => {
      const modRevision = (await entryOf(this.declaration.prefix + id))?.modRevision ?? 0;
      const after = await next(await draft.get(id, revision), Object.assign(draft, { act, modRevision, entryOf }));
      draft.set(id, after);
      return after;
    });
  }

  /**
   * Retries `plan` until its draft commits, in one transaction with the audit entry. `entryOf` reads any KV key, and makes the commit
   * conditional on that key being unchanged.
   */
  async transact<Result>(plan: (draft: Draft<T>, entryOf: EntryOf) => Promise<Result>): Promise<Result> {
    const { prefix, head, auditsUnchanged } = this.declaration;
    const { group, keys } = this.#deps;
    for (;;) {
      const [seen, changed] = [new Map<string, KeyValue | undefined>(), new Map<string, T | undefined>()];
      const entryOf = async (key: string) => (seen.has(key) ? seen : seen.set(key, await group.get(key))).get(key);
      const draft: Draft<T> = {
        get: async (id, revision) => {
          const record = this.#recordIn(await entryOf(prefix + id));
          if (revision !== undefined) assertRevision(revision, revisionOf(record, this.declaration));
          return record;
        },
        all: async () => {
          if (head) await entryOf(head);
          return (await this.read()).records;
        },
        set: (id, record) => changed.set(id, record),
        writes: [],
      };
      const result = await plan(draft, entryOf);
      const { act, writes } = draft;
      for (const [id, after] of changed) {
        const [key, before] = [prefix + id, await draft.get(id)];
        const isChanged = after === undefined ? seen.get(key) !== undefined : !isSame(before, after);
        if (!isChanged && !auditsUnchanged) continue;
        if (after === undefined) writes.push({ op: 'delete', range: { key } });
        else writes.push({ op: 'put', key, value: storedValue(this.declaration, after, keys) });
      }
      if (writes.length === 0) return result;
      if (head) writes.push({ op: 'put', key: head, value: '' });
      const compare = [...seen].map(
        ([key, entry]): Compare => ({ key, target: 'modRevision', op: '=', value: entry?.modRevision ?? 0 }),
      );
      const outcome = act
        ? await auditedTransaction(this.#deps, act, { compare, operations: writes })
        : await group.transaction({ compare, success: writes, failure: [] });
      if (!outcome.succeeded) continue;
      // Ignores a failure to save the commit index, since the change itself has committed.
      await group.saveCommitIndex?.().catch(() => {});
      await this.#deps.onCommit?.(outcome.revision);
      return result;
    }
  }

  #recordIn(entry: KeyValue | undefined): T | undefined {
    return entry && recordIn(this.declaration, entry.value, this.#deps.keys);
  }
}
