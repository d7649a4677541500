import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import { backoffMs, delay } from '../../core/base/time/index.ts';
import { RETRY_BACKOFF, type RecipeDeps, retrying } from '../../core/coordination/retry.ts';
import type { Coordinator } from '../../core/coordination/types.ts';
import type { Compare, KeyValue, Operation } from '../../core/protocol/kv-store.ts';
import type { Link } from './link.ts';
import type { Held } from './locks.ts';

/** Long enough for the gateways to elect a new leader. */
const TIMEOUT_MS = 15_000;
const PAGE_KEYS = 500;

export interface KvEntry {
  key: string;
  value: string;
  /** The store's revision at the key's last change. */
  revision: number;
}

/** `value` is undefined if the key was deleted. */
export type KvChange = Omit<KvEntry, 'value'> & { value: string | undefined };

export interface ToolOptions {
  signal?: AbortSignal | undefined;
  /** How long to keep trying the gateways. A change that ends with COORDINATION_TIMEOUT may have been made. Default: 15,000. */
  timeoutMs?: number | undefined;
}

export interface KvWriteOptions extends ToolOptions {
  /** Compare-and-swap: rejects with RECORD_CHANGED unless the key has this revision. 0 means that it must not exist. */
  ifRevision?: number | undefined;
  /** Rejects with LOCK_LOST unless this lock or leadership is still held when the change is made. */
  lock?: Held | undefined;
}

export interface KeyValueStore {
  get(key: string, options?: ToolOptions): Promise<KvEntry | undefined>;
  /** The value is text of at most 256 KiB. */
  put(key: string, value: string, options?: KvWriteOptions): Promise<KvEntry>;
  /** Resolves with whether the key existed. */
  delete(key: string, options?: KvWriteOptions): Promise<boolean>;
  /** Replaces a value by compare-and-swap, and calls `change` again whenever another writer was faster. */
  update(
    key: string,
    change: (value: string | undefined) => string | Promise<string>,
    options?: Omit<KvWriteOptions, 'ifRevision'>,
  ): Promise<KvEntry>;
  /** The keys that start with the prefix, in order, as of one revision. */
  list(prefix: string, options?: ToolOptions): AsyncGenerator<KvEntry, void>;
  /**
   * The keys that start with the prefix, and then each change, until the signal aborts. It resumes after an outage. If the history
   * since then was discarded, it reports the differences instead.
   */
  watch(prefix: string, options?: Pick<ToolOptions, 'signal'>): AsyncGenerator<KvChange, void>;
}

const entryOf = ({ key, value, modRevision }: KeyValue): KvEntry => ({ key, value, revision: modRevision });

/** Runs a call with the defaults, and rejects with the signal's reason if that aborts, as the client's other calls do. */
export async function withOptions<T>(
  link: Link,
  { signal: given, timeoutMs = TIMEOUT_MS }: ToolOptions = {},
  call: (options: { signal: AbortSignal; timeoutMs: number }) => Promise<T>,
): Promise<T> {
  const signal = AbortSignal.any([link.signal, ...(given ? [given] : [])]);
  return call({ signal, timeoutMs }).catch((error) => Promise.reject(signal.aborted ? signal.reason : error));
}

export function kvOf(link: Link, coordinator: Coordinator, deps: RecipeDeps): KeyValueStore {
  async function write(key: string, operation: Operation, { ifRevision, lock, ...options }: KvWriteOptions = {}) {
    const compare: Compare[] = [];
    if (ifRevision !== undefined) compare.push({ key, target: 'modRevision', op: '=', value: ifRevision });
    if (lock) compare.push({ key: lock.key, target: 'createRevision', op: '=', value: lock.fencingToken });
    const failure: Operation[] = lock ? [{ op: 'get', range: { key: lock.key } }] : [];
    const { succeeded, revision, results } = await withOptions(link, options, (each) =>
      coordinator.transaction({ compare, success: [operation], failure }, each),
    );
    const [result] = results;
    if (succeeded) return { revision, result };
    if (result?.op === 'get' && result.keyValues[0]?.createRevision !== lock?.fencingToken)
      throw new LatticeError('LOCK_LOST', `${key} was not changed, because the lock is no longer held.`);
    throw new LatticeError('RECORD_CHANGED', `${key} does not have the revision ${ifRevision}.`);
  }

  async function* pages(prefix: string, options?: ToolOptions) {
    const read = (from: string, at: { revision?: number }) =>
      withOptions(link, options, (each) =>
        coordinator.range({ from, to: `${prefix}\u{10ffff}` }, { ...each, ...at, limit: PAGE_KEYS }),
      );
    let page = await read(prefix || '\0', {});
    const { revision } = page;
    for (; page.hasMore; page = await read(`${page.keyValues.at(-1)?.key}\0`, { revision }))
      yield { ...page, revision };
    yield { ...page, revision };
  }

  const kv: KeyValueStore = {
    async get(key, options) {
      const found = await withOptions(link, options, (each) => coordinator.get(key, each));
      return found && entryOf(found);
    },
    async put(key, value, options) {
      return { key, value, revision: (await write(key, { op: 'put', key, value }, options)).revision };
    },
    async delete(key, options) {
      const { result } = await write(key, { op: 'delete', range: { key } }, options);
      return result?.op === 'delete' && result.deleted.length > 0;
    },
    async update(key, change, options) {
      for (let conflicts = 0; ; conflicts++) {
        const before = await kv.get(key, options);
        const value = await change(before?.value);
        try {
          return await kv.put(key, value, { ...options, ifRevision: before?.revision ?? 0 });
        } catch (error) {
          if (codeOf(error) !== 'RECORD_CHANGED') throw error;
          await delay(deps.clock, backoffMs(conflicts, deps.random, RETRY_BACKOFF), link.signal);
        }
      }
    },
    async *list(prefix, options) {
      for await (const { keyValues } of pages(prefix, options)) yield* keyValues.map(entryOf);
    },
    async *watch(prefix, options = {}) {
      const signal = AbortSignal.any([link.signal, ...(options.signal ? [options.signal] : [])]);
      /** The revision of each key that the caller knows of. */
      const known = new Map<string, number>();
      function* report(changes: KvChange[]): Generator<KvChange> {
        for (const change of changes) {
          if (signal.aborted || (change.value !== undefined && known.get(change.key) === change.revision)) continue;
          if (change.value === undefined) known.delete(change.key);
          else known.set(change.key, change.revision);
          yield change;
        }
      }
      while (!signal.aborted) {
        try {
          const all = await retrying(deps, signal, () => Array.fromAsync(pages(prefix, { signal })));
          const [entries, revision] = [all.flatMap(({ keyValues }) => keyValues.map(entryOf)), all[0]?.revision ?? 0];
          const gone = new Set(known.keys()).difference(new Set(entries.map(({ key }) => key)));
          yield* report([...entries, ...[...gone].map((key) => ({ key, value: undefined, revision }))]);
          for await (const batch of coordinator.watch({ prefix }, { fromRevision: revision + 1, signal }))
            yield* report(
              batch.events.map((each) =>
                each.type === 'put'
                  ? entryOf(each.keyValue)
                  : { key: each.key, value: undefined, revision: each.revision },
              ),
            );
        } catch (error) {
          if (!signal.aborted && codeOf(error) !== 'REVISION_COMPACTED') throw error;
        }
      }
    },
  };
  return kv;
}
