import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import { isTransient } from '../../../../core/coordination/retry.ts';
import type { Coordinator } from '../../../../core/coordination/types.ts';
import type { KeyRange, KeyValue } from '../../../../core/protocol/kv-store.ts';

const RETRY_MS = 500;

export interface FollowDeps {
  group: Pick<Coordinator, 'range' | 'watch'>;
  clock: Clock;
  log?: Logger | undefined;
}

export interface Followed {
  records: ReadonlyMap<string, KeyValue>;
  /** The keys that were written or deleted since a handler was last called. */
  changed: readonly string[];
  /** The KV revision of `records`. It can decrease at a reload, if the KV store was restored from a snapshot. */
  revision: number;
  /** Whether the whole range was read, as opposed to one change from the watch. */
  isReload: boolean;
}

/**
 * One handler for each state of the followed keys; 'wait' means to do nothing in that state. All are required, so that no caller mistakes
 * "not loaded" for "empty", or an old copy for the current one.
 */
export interface FollowHandlers {
  /** A read has failed, and nothing is known about the keys. */
  unloaded: ((error: unknown) => void) | 'wait';
  /** The keys may be outdated: they are this gateway's copy from before its start, or the watch has failed. */
  saved: ((keys: Followed) => void) | 'wait';
  /** Called after a linearizable read, and then for each change. If it fails, the range is reloaded. */
  current: (keys: Followed) => unknown;
}

/**
 * Follows a key or prefix until the signal aborts, and reloads it after any error. `savedRange` is the part of it that is read from this
 * gateway's copy at the start. With etcd or ZooKeeper, only the exact prefixes of saved-settings.ts have such a copy.
 */
export async function follow(
  deps: FollowDeps,
  range: KeyRange,
  signal: AbortSignal,
  on: FollowHandlers,
  savedRange = range,
): Promise<void> {
  const { group, clock, log } = deps;
  let records = new Map<string, KeyValue>();
  let revision: number | undefined;
  const reload = (read: { keyValues: KeyValue[]; revision: number }): Followed => {
    const before = records;
    [records, revision] = [new Map(read.keyValues.map((each) => [each.key, each])), read.revision];
    // Compares values rather than revisions, because a KV store that was restored from a snapshot reuses revision numbers.
    const isChanged = (key: string): boolean => before.get(key)?.value !== records.get(key)?.value;
    const changed = [...new Set([...records.keys(), ...before.keys()])].filter(isChanged);
    return { records, changed, revision, isReload: true };
  };
  if (on.saved !== 'wait') {
    const copy = await group.range(savedRange, { consistency: 'serializable', signal }).catch(() => undefined);
    // An empty copy proves nothing: this gateway may never have received the keys.
    if (copy?.keyValues.length && !signal.aborted) on.saved(reload(copy));
  }
  while (!signal.aborted) {
    try {
      const read = await group.range(range, { signal });
      if (signal.aborted) return;
      await on.current(reload(read));
      for await (const batch of group.watch(range, { fromRevision: read.revision + 1, signal })) {
        if (signal.aborted) return;
        const changed = batch.events.map((event) => (event.type === 'put' ? event.keyValue.key : event.key));
        for (const event of batch.events) {
          if (event.type === 'put') records.set(event.keyValue.key, event.keyValue);
          else records.delete(event.key);
        }
        revision = batch.revision;
        await on.current({ records, changed, revision, isReload: false });
      }
    } catch (error) {
      if (signal.aborted) return;
      const level = isTransient(error) || codeOf(error) === 'REVISION_COMPACTED' ? 'debug' : 'warn';
      log?.[level]({ ...range, code: codeOf(error), reason: messageOf(error) }, 'failed to follow keys; reloading');
      if (revision === undefined && on.unloaded !== 'wait') on.unloaded(error);
      if (revision !== undefined && on.saved !== 'wait') on.saved({ records, changed: [], revision, isReload: false });
    }
    await delay(clock, RETRY_MS, signal);
  }
}
