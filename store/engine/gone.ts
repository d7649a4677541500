import type { PolicyRecord } from './catalogue/index.ts';
import { PARTS_OF_RETENTION, type Retention } from './compaction.ts';
import { toTimeNs } from './era.ts';
import type { StoredFile } from './points.ts';
import { type Deletion, deletedShare } from './read/index.ts';

export function isExpired({ file, lastNs }: StoredFile, { durationNs, nowNs }: Retention): boolean {
  return durationNs !== 0n && file.isComplete && lastNs < nowNs - durationNs;
}

/** Whether a file may still hold points that a tombstone deletes. One that was written after the deletion does not. */
export function isCovered({ file, generation, firstNs, lastNs }: StoredFile, deletion: Deletion): boolean {
  const { id, measurement, from, to } = deletion;
  if (generation > deletion.generation || file.id > id) return false;
  if (!file.isComplete) return true;
  const hasEra = file.groups(measurement).some(({ era }) => era >= from.era && era <= to.era);
  return hasEra && firstNs <= toTimeNs(to.era, to.offsetNs) && lastNs >= toTimeNs(from.era, from.offsetNs);
}

interface Gone {
  file: StoredFile;
  share: number;
  tombstones: number;
}

const estimates = new WeakMap<StoredFile, Gone & { version: string }>();

/** Estimates what rewriting each intact file would free. `canWait` ignores the expired points of a file that soon expires whole. */
export function goneIn(policy: PolicyRecord, files: StoredFile[], retention: Retention, canWait: boolean): Gone[] {
  const { durationNs, nowNs } = retention;
  const measurements = [...policy.measurements.values()];
  const removals = measurements
    .map((one) => [one.id, one.nextSeries - one.seriesByKey.size, one.deletions.at(-1)?.id])
    .join();
  let contents: Contents | undefined;
  return files.flatMap((file) => {
    if (file.file.isDamaged) return [];
    const waits = canWait && file.lastNs < nowNs - durationNs + durationNs / PARTS_OF_RETENTION;
    const oldestNs = durationNs !== 0n && file.firstNs < nowNs - durationNs && !waits ? nowNs - durationNs : undefined;
    const version = oldestNs === undefined ? removals : `${oldestNs} ${removals}`;
    if (estimates.get(file)?.version !== version) {
      contents ??= contentsOf(policy);
      const covering = measurements.flatMap(({ deletions }) => deletions.filter((one) => isCovered(file, one)));
      const share = goneShare(file, oldestNs, contents, covering);
      estimates.set(file, { file, share, tombstones: covering.length, version });
    }
    return estimates.get(file) as Gone;
  });
}

/** A policy's current series, by measurement id. */
type Contents = ReadonlyMap<number, ReadonlySet<number>>;

function contentsOf({ measurements }: PolicyRecord): Contents {
  const all = [...measurements.values()];
  return new Map(all.map(({ id, seriesByKey }) => [id, new Set(Array.from(seriesByKey.values(), (one) => one.id))]));
}

/** Estimates the share of a file's bytes that is expired, dropped or deleted, as if each chunk's rows were evenly spread. */
function goneShare(
  { file }: StoredFile,
  oldestNs: bigint | undefined,
  contents: Contents,
  deletions: Deletion[],
): number {
  const { entries } = file;
  const shareOf = (at: number): number => {
    const span = { era: entries.era(at), firstNs: entries.firstNs(at), lastNs: entries.lastNs(at) };
    const series = contents.get(entries.measurement(at));
    const [first, last] = [entries.firstSeries(at), entries.lastSeries(at)];
    if (series === undefined || (first === last && !series.has(first))) return 1;
    const expiredNs = oldestNs !== undefined ? Math.max(0, Number(oldestNs - toTimeNs(span.era, span.firstNs))) : 0;
    let share = expiredNs / (span.lastNs - span.firstNs + 1);
    for (const deletion of deletions) {
      if (share < 1 && deletion.measurement === entries.measurement(at))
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
