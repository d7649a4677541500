import { bucketStart, DAY_MS, HOUR_MS } from '../../core/base/time/index.ts';
import type { Needs } from './services.ts';

/*
 * Repair between replica stores normally compares only the last few hours. A hub writes old readings straight to the stores, with no buffer
 * to retry from, so a replica that was down would keep missing them. Each node therefore records in the shared state the oldest timestamp
 * that it has recently written, and repair extends its comparison back to that time.
 */

type Note = { fromMs: number; untilMs: number };

const COLLECTION = 'late-writes';

export function noteLateWrite({ config, state: { shared }, clock }: Needs<'state'>, oldestMs: number): void {
  const nowMs = clock.wallMs();
  if (config.store.group === undefined || oldestMs > nowMs - HOUR_MS) return;
  const place = { collection: COLLECTION, key: config.site, leaf: `=${config.id}` };
  const last = shared.state.leaf(place)?.value as Note | undefined;
  // Keep this node's previously recorded `fromMs` for at least two hours, so that repair between the replica stores, which runs at least
  // hourly, compares them back to that time.
  const keptMs = last && last.untilMs > nowMs - 2 * HOUR_MS ? last.fromMs : oldestMs;
  const fromMs = bucketStart(Math.min(oldestMs, keptMs), DAY_MS);
  const untilMs = bucketStart(nowMs, HOUR_MS) + HOUR_MS;
  if (last?.fromMs !== fromMs || last.untilMs !== untilMs) shared.write(place, { fromMs, untilMs });
}

/**
 * The oldest reading timestamp that any node may have recorded with `noteLateWrite` since `sinceMs`, or Infinity if there is none. Repair
 * must compare the replica stores back to this time.
 */
export function lateFromMs({ config, state }: Needs<'state'>, sinceMs: number): number {
  const notes = [...(state.shared.state.doc(COLLECTION, config.site)?.leaves() ?? [])].map(
    ({ value }) => value as Note | undefined,
  );
  return Math.min(...notes.flatMap((note) => (note && note.untilMs > sinceMs ? note.fromMs : [])));
}
