import { randomUUID } from 'node:crypto';
import { LatticeError } from '../../core/base/errors/index.ts';
import { union } from '../../core/base/time/index.ts';
import type { WatchRequest, WatchResponse } from '../../core/clients/store-client/index.ts';
import { changesOf, type DatabaseRecord, type PolicyRecord, storedOf, type Watch } from './catalogue/index.ts';
import { keepMsOf } from './horizon.ts';
import type { Change } from './journal/record.ts';
import { ALL_TIME } from './rollup-backlog.ts';
import { findPolicy } from './state.ts';

/** A point counts as overdue once it is this far past its retention. Expiry normally lags by up to an hour. */
const OVERDUE_MS = 2 * 3_600_000;

interface Host {
  database: DatabaseRecord;
  /** The number of damaged chunks and log records in the store. */
  lost: number;
  nowNs(policy: PolicyRecord): bigint;
  change(change: Change): Promise<void>;
}

/**
 * Handles a request to read or clear the time ranges in which a meter's readings have changed. A `save` needs the token of the latest
 * `take`, and throws STORE_BUSY if a restart or a newer `take` has invalidated its token.
 */
export async function answerWatch({ tags, action, token, state }: WatchRequest, host: Host): Promise<WatchResponse> {
  const { database, lost } = host;
  const { watches, name } = database;
  let watch = watches.find(tags);
  if (action === 'forget' || action === 'save') {
    if (action === 'save' && (token === undefined || token !== watch?.token))
      throw new LatticeError('STORE_BUSY', 'The store has restarted, or another run has taken these changes.');
    const saved = watch && action === 'save' ? { ...storedOf(watch, []), state } : undefined;
    if (saved === undefined && watch?.state === undefined) watches.forget(tags);
    else await host.change({ type: 'watched', database: name, tags, saved });
    return { changed: [] };
  }
  // In a damaged store, report everything as changed. The caller then queries the readings, and gets the warning about the loss.
  if (action === 'peek' && (watch === undefined || lost > 0 || watch.lost)) return { changed: [ALL_TIME] };
  watch ??= watches.put({ tags, changed: [ALL_TIME], lost });
  if (watch.lost !== lost) watches.invalidate([watch]);
  if (tags.device !== undefined) followExpiry(watch, host);
  const changed = union(changesOf(watch), watch.taken);
  if (action === 'take') Object.assign(watch, { changed: [], taken: changed, token: randomUUID(), lost });
  const home = findPolicy(database, '1h') ?? findPolicy(database, undefined);
  const others = tags.device === undefined ? watches.all.filter((one) => one !== watch) : undefined;
  return {
    changed,
    state: watch.state,
    token: action === 'take' ? watch.token : undefined,
    keptFromMs: home && Math.max(horizonOf(home, host), dueMsOf(home)),
    meters: others?.map((one) => one.tags).filter(({ site }) => site === tags.site) as WatchResponse['meters'],
  };
}

const horizonOf = (policy: PolicyRecord, { nowNs }: Host): number =>
  Math.max(ALL_TIME[0], Number(nowNs(policy) / 1_000_000n) - keepMsOf(policy));
const dueMsOf = (policy: PolicyRecord): number =>
  (policy.database.backlog.time.nowMs ?? ALL_TIME[0]) - keepMsOf(policy);

/**
 * Marks a span as changed when a point that arrived already past its retention expires. Readers prefer the finest data available, so while
 * that point existed, the watcher may have ignored the coarser rollups after it. Other expiry does not count as a change, so results
 * computed from raw readings keep their precision.
 */
function followExpiry(watch: Watch, host: Host): void {
  const overdueMs: Record<string, number> = {};
  for (const policy of [undefined, '1m'].flatMap((name) => findPolicy(host.database, name) ?? [])) {
    const [horizonMs, dueMs] = [horizonOf(policy, host), dueMsOf(policy)];
    const knownMs = watch.overdueMs?.[policy.id] ?? ALL_TIME[1];
    if (knownMs < horizonMs) host.database.watches.invalidate([watch], [knownMs, Math.max(horizonMs, dueMs)]);
    const firstMs = Math.max(horizonMs, Math.min(knownMs, changesOf(watch)[0]?.[0] ?? knownMs));
    if (firstMs < dueMs - OVERDUE_MS) overdueMs[policy.id] = firstMs;
  }
  watch.overdueMs = overdueMs;
}
