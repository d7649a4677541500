import type { PolicyRecord } from './catalogue/index.ts';
import { toTimeNs } from './era.ts';
import type { StoredFile } from './points.ts';
import { type Deletion, isDeleted } from './read/index.ts';

/*
 * Every sealing leaves a small file, and a query has to look into each. So neighbours of a similar size are merged, four or
 * more at a time, and a point is rewritten once for each fourfold growth of its file (size-tiered compaction; O'Neil et al.
 * 1996). Only neighbours, since of two writes of a point the later one must stay the later one. A damaged file is left as it is
 * until its loss is healed or accepted.
 */
const FILES_MIN = 4;
const FILES_MAX = 16;
const GROWTH = 4;
const TIER_BYTES = 256 * 1024;
/** A file beyond it is left as it is: it gains nothing and takes long. */
const ROWS_MAX = 64_000_000;
/** A file goes when its newest point is beyond retention, so it must not span much of it. */
const PARTS_OF_RETENTION = 4n;

/** How long the policy of the files keeps points (0 is for ever), and what time it is. */
export interface Retention {
  durationNs: bigint;
  nowNs: bigint;
}

/** Which files of one policy, in order of their generations, to merge next; none when they are well as they are. */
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

/** The first neighbours that may become one file, as many as fit. */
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
      // A device whose clock is ahead must not keep every file to itself for years, nor one whose clock is behind: then all go at about the same time.
      const spanNs = (lastNs < nowNs ? lastNs : nowNs) - firstNs;
      const isTooLong = durationNs !== 0n && spanNs > partNs && lastNs - goesFirstNs > partNs;
      if (rows > ROWS_MAX || isTooLong) break;
      end++;
    }
    if (end - start >= least) return files.slice(start, end);
  }
  return [];
}

/** Whether the policy keeps nothing of the file. */
export function isExpired({ file, lastNs }: StoredFile, { durationNs, nowNs }: Retention): boolean {
  return durationNs !== 0n && file.isComplete && lastNs < nowNs - durationNs;
}

/** What a policy has by now, by the ids of its measurements. */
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

/**
 * Whether half of the file is beyond retention, dropped or deleted, so that it is worth writing anew without that: one point of a clock that is ahead
 * would otherwise keep all of it, and a large file has no others to be merged with. Of chunks that several series share only the age is looked at.
 */
export function isMostlyGone(stored: StoredFile, { durationNs, nowNs }: Retention, contents: Contents): boolean {
  const { file, firstNs, rows, generation } = stored;
  if (file.isDamaged) return false;
  const { entries } = file;
  const oldestNs = nowNs - durationNs;
  const hasExpired = durationNs !== 0n && firstNs < oldestNs;
  const isGone = (at: number): boolean => {
    const span = { era: entries.era(at), firstNs: entries.firstNs(at), lastNs: entries.lastNs(at) };
    const measurement = contents.get(entries.measurement(at));
    if (measurement === undefined || (hasExpired && toTimeNs(span.era, span.lastNs) < oldestNs)) return true;
    const series = entries.firstSeries(at);
    if (series !== entries.lastSeries(at)) return false;
    return !measurement.series.has(series) || isDeleted(span, series, generation, measurement.deletions);
  };
  let gone = 0;
  for (let at = 0; at < entries.count; at++) if (isGone(at)) gone += entries.rows(at);
  return gone * 2 >= rows;
}
