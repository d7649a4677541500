import { messageOf } from '../../../core/base/errors/index.ts';
import { delay } from '../../../core/base/time/index.ts';
import { KV_MIGRATIONS } from '../../../migrations/kv.ts';
import { covers, type KvMigration, migratedEntry } from '../../../migrations/kv-migration.ts';
import type { Coordinator, KeyValue, Operation, ReadOptions, WatchEvent } from '../coordination/index.ts';
import type { ConsensusOptions } from './types.ts';

/*
 * Only a leader can rewrite old records, but a gateway that has just been upgraded may have no quorum, and must still run its rules. So
 * reads are migrated too.
 */

const WRITES_IN_FLIGHT = 16;
const RETRY_MS = 5_000;

/**
 * Migrates entries that were read from `store`, and omits the obsolete ones. If they are all the keys under `prefix`, a companion there
 * needs no second read, which would fail while etcd or ZooKeeper is unreachable and the entries come from the copy on disk.
 */
async function migrated(
  store: Coordinator,
  migrations: readonly KvMigration[],
  entries: KeyValue[],
  options?: ReadOptions,
  prefix?: string,
): Promise<KeyValue[]> {
  const due = migrations.filter((migration) => entries.some(({ key }) => covers(migration, key)));
  if (due.length === 0) return entries;
  const companions = new Map<string, string | undefined>();
  for (const { companion } of due) {
    if (companion === undefined) continue;
    const isRead = prefix !== undefined && companion.startsWith(prefix);
    const found = isRead ? entries.find(({ key }) => key === companion) : await store.get(companion, options);
    companions.set(companion, found?.value);
  }
  return entries.flatMap((entry) => migratedEntry(due, entry, (key) => companions.get(key)) ?? []);
}

/** A view of the KV store in which every record has today's form. */
export function withMigratedReads(store: Coordinator, migrations = KV_MIGRATIONS): Coordinator {
  const current = (entries: KeyValue[], options?: ReadOptions) => migrated(store, migrations, entries, options);
  const overrides: Pick<Coordinator, 'get' | 'range' | 'transaction' | 'watch'> = {
    async get(key, options) {
      const entry = await store.get(key, options);
      return entry && (await current([entry], options))[0];
    },
    async range(keys, options) {
      // A page is refilled if it had obsolete keys, since callers continue after its last key.
      for (let limit = options?.limit; ; limit *= 2) {
        const read = await store.range(keys, limit ? { ...options, limit } : options);
        const prefix = 'prefix' in keys && !read.hasMore ? keys.prefix : undefined;
        const keyValues = await migrated(store, migrations, read.keyValues, options, prefix);
        if (!limit || !read.hasMore || keyValues.length > 0) {
          const page = options?.limit ? keyValues.slice(0, options.limit) : keyValues;
          return { ...read, keyValues: page, hasMore: read.hasMore || page.length < keyValues.length };
        }
      }
    },
    async transaction(transaction, options) {
      const outcome = await store.transaction(transaction, options);
      if (!outcome.results.some(({ op }) => op === 'get')) return outcome;
      const results = outcome.results.map(async (result) =>
        result.op === 'get' ? { ...result, keyValues: await current(result.keyValues) } : result,
      );
      return { ...outcome, results: await Promise.all(results) };
    },
    async *watch(keys, options) {
      for await (const { revision, events } of store.watch(keys, options)) {
        const puts = events.flatMap((event) => (event.type === 'put' ? event.keyValue : []));
        const byKey = new Map((await current(puts)).map((entry) => [entry.key, entry]));
        const converted = events.map((event): WatchEvent => {
          if (event.type === 'delete') return event;
          const keyValue = byKey.get(event.keyValue.key);
          return keyValue ? { ...event, keyValue } : { type: 'delete', key: event.keyValue.key, revision };
        });
        yield { revision, events: converted };
      }
    },
  };
  return new Proxy(store, {
    get(_, name) {
      const member = Reflect.get(Object.hasOwn(overrides, name) ? overrides : store, name);
      return typeof member === 'function' ? member.bind(store) : member;
    },
  });
}

/**
 * Rewrites the old records, each in a transaction that fails if the record has changed meanwhile. It can be interrupted anywhere, and
 * retries until it is done or the signal aborts. Every new leader runs it, which covers a restore.
 */
export async function rewriteOldRecords(
  store: Coordinator,
  { clock, log }: Pick<ConsensusOptions, 'clock' | 'log'>,
  signal: AbortSignal,
  migrations = KV_MIGRATIONS,
): Promise<void> {
  const rewrite = async (entry: KeyValue, now: KeyValue | undefined): Promise<boolean> => {
    const { key, leaseId, modRevision } = entry;
    const write: Operation = now ? { op: 'put', key, value: now.value, leaseId } : { op: 'delete', range: { key } };
    const compare = [{ key, target: 'modRevision', op: '=', value: modRevision } as const];
    return (await store.transaction({ compare, success: [write], failure: [] }, { signal })).succeeded;
  };
  const pending = [...new Set(migrations.map(({ keys }) => keys))];
  while (pending[0] !== undefined && !signal.aborted) {
    const [keys] = pending;
    try {
      const { keyValues } = await store.range(keys.endsWith('/') ? { prefix: keys } : { key: keys }, { signal });
      const now = new Map((await migrated(store, migrations, keyValues)).map((entry) => [entry.key, entry]));
      const old = keyValues.filter((entry) => now.get(entry.key) !== entry);
      const outcomes: boolean[] = [];
      for (let at = 0; at < old.length; at += WRITES_IN_FLIGHT) {
        const writes = old.slice(at, at + WRITES_IN_FLIGHT).map((entry) => rewrite(entry, now.get(entry.key)));
        outcomes.push(...(await Promise.all(writes)));
      }
      if (old.length > 0) log.info({ keys, count: outcomes.filter(Boolean).length }, 'migrated KV records');
      if (outcomes.every(Boolean)) pending.shift();
    } catch (error) {
      if (!signal.aborted) log.warn({ keys, reason: messageOf(error) }, 'failed to migrate KV records; retrying');
      await delay(clock, RETRY_MS, signal);
    }
  }
}

/** A leadership listener that rewrites the old records while this gateway leads. */
export function migrateWhileLeading(
  store: Coordinator,
  deps: Pick<ConsensusOptions, 'clock' | 'log'>,
): (fencingToken: number | undefined) => void {
  let term: AbortController | undefined;
  return (fencingToken) => {
    term?.abort();
    term = fencingToken === undefined ? undefined : new AbortController();
    if (term) void rewriteOldRecords(store, deps, term.signal);
  };
}
