import type { PolicyRecord } from './catalogue/index.ts';
import { toTimeNs } from './era.ts';
import type { StoredFile } from './points.ts';
import { type Deletion, deletedShare } from './read/index.ts';

/*
 * Size-tiered compaction (O'Neil et al. 1996). Each flush leaves a small file that every query must check, so four or more
 * adjacent files of similar size are merged; a point is rewritten once per fourfold growth. Only adjacent files merge, to
 * preserve write order. A damaged file is skipped until its points are restored from a replica or an operator accepts the loss.
 */
const FILES_MIN = 4;
const FILES_MAX = 16;
const GROWTH = 4;
const TIER_BYTES = 256 * 1024;
/** The most rows in a merged file; larger merges are slow and gain nothing. */
const ROWS_MAX = 64_000_000;
/** A file expires with its newest point, so it may span at most a quarter of the retention period. */
const PARTS_OF_RETENTION = 4n;

/** A duration of 0 keeps points forever. */
export interface Retention {
  durationNs: bigint;
  nowNs: bigint;
}

/** Picks the next files to merge, if any, from one policy's files in generation order. */
export function filesToMerge(
  files: readonly StoredFile[],
  retention: Retention,
  wanted: 'similar' | 'all',
): readonly StoredFile[] {
  if (wanted === 'all') return longest(files, retention, 2, files.length);
  const tierOf = ({ file }: StoredFile): number =>
    Math.max(0, Math.floor(Math.log(file.bytes / TIER_BYTES) / Math.log(GROWTH)));
  const highest = Math.max(0, ...files.map(tierOf));
  for (let tier = 0; tier <= highest; tier++) {
    let start = 0;
    for (let at = 0; at <= files.length; at++) {
      const file = files[at];
      if (file !== undefined && tierOf(file) <= tier) continue;
      const found = longest(files.slice(start, at), retention, FILES_MIN, FILES_MAX);
      if (found.length > 0) return found;
      start = at + 1;
    }
  }
  return [];
}

/** The first run of adjacent mergeable files, as long as the limits allow. */
function longest(
  files: readonly StoredFile[],
  { durationNs, nowNs }: Retention,
  least: number,
  most: number,
): readonly StoredFile[] {
  for (let start = 0; start + least <= files.length; start++) {
    let end = start;
    let rows = 0;
    let firstNs = (files[start] as StoredFile).firstNs;
    let lastNs = (files[start] as StoredFile).lastNs;
    let goesFirstNs = lastNs;
    while (end < files.length && end - start < most) {
      const next = files[end] as StoredFile;
      if (next.file.isDamaged) break;
      rows += next.rows;
      if (next.firstNs < firstNs) firstNs = next.firstNs;
      if (next.lastNs > lastNs) lastNs = next.lastNs;
      if (next.lastNs < goesFirstNs) goesFirstNs = next.lastNs;
      const partNs = durationNs / PARTS_OF_RETENTION;
      // The span ends at now at the latest, so that a device's fast clock does not block merging for years. A long span caused by
      // a slow clock is also allowed if all the files expire at about the same time.
      const spanNs = (lastNs < nowNs ? lastNs : nowNs) - firstNs;
      const isTooLong = durationNs !== 0n && spanNs > partNs && lastNs - goesFirstNs > partNs;
      if (rows > ROWS_MAX || isTooLong) break;
      end++;
    }
    if (end - start >= least) return files.slice(start, end);
  }
  return [];
}

export function isExpired({ file, lastNs }: StoredFile, { durationNs, nowNs }: Retention): boolean {
  return durationNs !== 0n && file.isComplete && lastNs < nowNs - durationNs;
}

/** A policy's current series and deletions, by measurement id. */
export type Contents = ReadonlyMap<number, { series: ReadonlySet<number>; deletions: readonly Deletion[] }>;

export function contentsOf({ measurements }: PolicyRecord): Contents {
  return new Map(
    [...measurements.values()].map(({ id, seriesByKey, deletions }) => {
      const series = new Set<number>();
      for (const one of seriesByKey.values()) series.add(one.id);
      return [id, { series, deletions }];
    }),
  );
}

/** Estimates the share of a file's bytes that is expired, dropped or deleted, as if each chunk's rows were evenly spread. */
export function goneShare(stored: StoredFile, { durationNs, nowNs }: Retention, contents: Contents): number {
  const { file, firstNs, generation } = stored;
  if (file.isDamaged) return 0;
  const { entries } = file;
  const oldestNs = nowNs - durationNs;
  const hasExpired = durationNs !== 0n && firstNs < oldestNs;
  const shareOf = (at: number): number => {
    const span = { era: entries.era(at), firstNs: entries.firstNs(at), lastNs: entries.lastNs(at) };
    const measurement = contents.get(entries.measurement(at));
    const [first, last] = [entries.firstSeries(at), entries.lastSeries(at)];
    if (measurement === undefined || (first === last && !measurement.series.has(first))) return 1;
    const expiredNs = hasExpired ? Math.max(0, Number(oldestNs - toTimeNs(span.era, span.firstNs))) : 0;
    let share = expiredNs / (span.lastNs - span.firstNs + 1);
    for (const deletion of measurement.deletions) {
      // A file written after the deletion no longer has those points.
      if (share < 1 && generation <= deletion.generation && file.id < deletion.id)
        share += deletedShare(span, [first, last], deletion);
    }
    return Math.min(1, share);
  };
  let [gone, all] = [0, 0];
  for (let at = 0; at < entries.count; at++) {
    gone += shareOf(at) * entries.payloadBytes(at);
    all += entries.payloadBytes(at);
  }
  return gone / all;
}
