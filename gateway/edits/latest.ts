import { quoteIdentifier } from '../../core/clients/store-client/index.ts';
import { selectsField, selectsValue } from '../../core/history/index.ts';
import { type MetricValue, textField, type Values } from '../../core/protocol/index.ts';
import type { Deletion } from './log.ts';
import { ofDevice, type Reader, sourceOf } from './queries.ts';

/** The margin around a deletion's time range. The range refers to readings' timestamps, but is compared here with their receive times. */
const SKEW_MS = 30_000;

/** Whether a deletion selects a value. If `receivedMs` is omitted, the deletion's time range is ignored. */
export type IsDeleted = (metric: string, value: MetricValue | null, receivedMs?: number) => boolean;

export function deletedBy(deletion: Deletion): IsDeleted {
  const { fromMs, toMs, atMs } = deletion;
  return (metric, value, ms) =>
    (ms === undefined || (ms >= fromMs - SKEW_MS && ms <= Math.min(toMs + SKEW_MS, atMs))) &&
    value !== null &&
    selectsField(deletion, metric) &&
    selectsValue(deletion, typeof value === 'boolean' ? Number(value) : value);
}

/** The replacements for a device's latest values that were deleted: the last value that the store still has, or else null. */
export async function replacements(
  store: Reader,
  deletion: Deletion,
  {
    site,
    device,
    metrics,
    lastSeenMs = 0,
  }: { site: string; device: string; metrics: Values; lastSeenMs?: number | undefined },
): Promise<Values> {
  const found: [string, MetricValue | null][] = [];
  for (const [metric, value] of lastSeenMs < deletion.fromMs ? [] : Object.entries(metrics)) {
    if (!deletedBy(deletion)(metric, value)) continue;
    const field = quoteIdentifier(typeof value === 'string' ? textField(metric) : metric);
    const [series] = await store.query(`SELECT last(${field}) FROM ${sourceOf()} WHERE ${ofDevice(site, device)}`);
    const [atMs, stored = null] = series?.values[0] ?? [];
    const last = typeof value === 'boolean' && stored !== null ? stored === 1 : stored;
    if (last !== value && Number(atMs ?? 0) < deletion.toMs) found.push([metric, last]);
  }
  return Object.fromEntries(found);
}
