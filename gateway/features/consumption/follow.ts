/*
 * Keeps one counter's stored consumption up to date, in a store that records which time ranges have changed. Progress is saved only after
 * the consumption is written, so that an interrupted update is repeated.
 */

import { DAY_MS, without } from '../../../core/base/time/index.ts';
import {
  ALL_TIME,
  asTaken,
  catchUp,
  computeDays,
  type Days,
  encodeSteps,
  historyStartMs,
  isSilentFrom,
  joinDays,
  reachOf,
  type TimeRange,
  widened,
} from '../../../core/history/index.ts';
import type { Survey } from './survey.ts';
import { AMOUNTS, type Target } from './targets.ts';
import { type Meter, pagesOf, updateMeter } from './update.ts';

/**
 * How much of a meter's history is computed before the next meter gets its turn, not counting neighbouring days that the result depends on.
 * The first slice is short, so that every meter soon has its newest days.
 */
const SLICE_MS = { newest: 3 * DAY_MS, older: 120 * DAY_MS };

/** A meter's update, which pauses between slices to yield the number of days left. Returns the number of quarter hours that changed. */
export type Turns = AsyncGenerator<number, number>;

/**
 * Adds a meter's new readings to its stored consumption, then computes the days whose consumption is missing or outdated (`state.pending`),
 * newest first. Falls back to `updateMeter` if the store does not track which readings have changed.
 */
export async function* followMeter(target: Target, meter: Meter, survey: Survey | undefined, nowMs: number): Turns {
  const [{ tags, query }, { source, watcher }] = [meter, target];
  if (survey === undefined || watcher === undefined) return await updateMeter(target, meter);
  const remove = () => updateMeter(target, { tags }).finally(() => watcher.ask({ tags, action: 'forget' }));
  if (query === undefined) return await remove();
  const watch = await watcher.ask({ tags, action: 'take' });
  const { token, keptFromMs = ALL_TIME.fromMs } = watch;
  const { state, days } = await catchUp(source, query, watch);
  // Days beyond the retention are skipped but stay pending: they may only look expired because the clock is ahead.
  const due = () => without(state.pending, [ALL_TIME.fromMs, Math.max(ALL_TIME.fromMs, keptFromMs)]);
  const isLive = due().length === 0 && watch.endMs !== undefined;
  const firstMs = isLive ? nowMs : await historyStartMs(source, { ...query, ...ALL_TIME });
  if (firstMs === undefined) {
    survey.forget(tags);
    return await remove();
  }
  let quarters = 0;
  const write = async (days: Days, range: TimeRange, hasClosedDays: boolean): Promise<void> => {
    for await (const page of pagesOf(target, { tags, query: { ...query, steps: joinDays(days, query) } }, range))
      quarters += (await target.replace(AMOUNTS, tags, ...page)).length;
    if (hasClosedDays)
      await watcher.replaceSteps(tags, range, new Map([...days].map(([ms, steps]) => [ms, encodeSteps(ms, steps)])));
    days.clear();
  };
  const save = () => watcher.ask({ tags, action: 'save', token, state: JSON.stringify(state) });
  if (watch.changed.length > 0 || JSON.stringify(state) !== watch.state) {
    const [fromMs] = days.keys();
    if (fromMs !== undefined) await write(days, { ...ALL_TIME, fromMs }, fromMs !== state.open?.dayMs);
    // Saves the list of pending days before the loop below rewrites their consumption. After a crash they are then recomputed, even if the
    // edit that made them pending has been undone meanwhile.
    await save();
  }
  for (let span = due().at(-1); span !== undefined; span = due().at(-1)) {
    const [startMs, toMs] = span;
    const isNewest = toMs >= ALL_TIME.toMs;
    if (!isNewest) yield due().reduce((sum, [from, to]) => sum + Math.max(0, to - Math.max(from, firstMs)) / DAY_MS, 0);
    const cutMs = isNewest ? nowMs - SLICE_MS.newest : toMs - SLICE_MS.older;
    const fromMs = cutMs <= startMs ? startMs : Math.max(startMs, await reachOf(source, query, cutMs, -1));
    const range = widened({ fromMs, toMs }, query.periods);
    const { days, open } = await computeDays(asTaken(source, watch), query, range, isNewest);
    await write(days, range, true);
    if (isNewest) {
      state.open = open;
      state.endMs = !open && (await isSilentFrom(source, query, watch.endMs)) ? watch.endMs : undefined;
    }
    state.pending = without(state.pending, [fromMs, toMs]);
    await save();
  }
  return quarters;
}
