import { flagDurationMs } from '../../../core/clients/store-client/index.ts';
import type { MetricsPage } from './metrics-page.ts';

/** The limits beyond which VictoriaMetrics drops a sample while still returning 204. */
export interface Limits {
  /** Undefined if no VictoriaMetrics process reports its retention; vminsert, for example, does not. */
  retentionMs: number | undefined;
  futureMs: number;
  /** The deduplication interval; 0 means that VictoriaMetrics keeps every sample. */
  dedupMs: number | undefined;
  /** The longest that an acknowledged sample stays in memory only. */
  flushMs: number;
  labelsMax: number;
  labelNameBytesMax: number;
  labelValueBytesMax: number;
}

/** Rows wait up to 2 s to become an in-memory part, and the flush itself takes time. */
const FLUSH_MARGIN_MS = 5_000;

/** Takes the strictest limits from the processes' flags. For an unreported flag, uses the strictest default since version 1.79. */
export function limitsOf(pages: readonly MetricsPage[]): Limits {
  const all = (flag: string, parse: (text: string | undefined) => number | undefined = flagDurationMs): number[] =>
    pages.flatMap(({ flags }) => parse(flags.get(flag)) ?? []);
  const lowest = (values: number[]): number | undefined => {
    const set = values.filter((value) => value > 0);
    return set.length === 0 ? undefined : Math.min(...set);
  };
  const highest = (values: number[]): number | undefined => (values.length === 0 ? undefined : Math.max(...values));
  return {
    retentionMs: lowest([...all('retentionPeriod'), ...all('maxBackfillAge')]),
    futureMs: lowest(all('futureRetention')) ?? 2 * 86_400_000,
    dedupMs: highest(all('dedup.minScrapeInterval')),
    // Two flush intervals: an in-memory part is due after one, and the timer that looks for due parts has the same period.
    flushMs: 2 * (highest(all('inmemoryDataFlushInterval')) ?? 5_000) + FLUSH_MARGIN_MS,
    labelsMax: lowest(all('maxLabelsPerTimeseries', Number)) ?? 30,
    labelNameBytesMax: lowest(all('maxLabelNameLen', Number)) ?? 256,
    labelValueBytesMax: lowest(all('maxLabelValueLen', Number)) ?? 4_096,
  };
}
