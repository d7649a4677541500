import { eraOfMonth } from './era.ts';
import type { StoredFile } from './points.ts';

/**
 * The number of a four-week month, or `sparse`: one partition for all the eras (eight-week periods) that have too few points for files of
 * their own, such as points from a device with a wrong clock.
 */
export type Partition = number | 'sparse';

const ERA_ROWS_MIN = 8_192;
/** The most eras (eight-week periods) that get their own files: about 20 years. Those with the most rows win; the rest are `sparse`. */
const ERAS_MAX = 128;

/** One policy's files by time. Partitions share no timestamp, so write order matters only within each. */
export class Partitions {
  /** Oldest writes first. A file is listed in each partition in which it may have points. */
  readonly files = new Map<Partition, StoredFile[]>();
  /** The files that span partitions. */
  readonly mixed = new Set<StoredFile>();
  readonly #fullEras: ReadonlySet<number>;

  constructor(files: readonly StoredFile[]) {
    // Count rows by era, since a chunk can span months but not eras. Counts by month would change when a file is split, which could change
    // the partitions and cause the new files to be merged again.
    const rows = new Map<number, number>();
    for (const { eraRows } of files) for (const [era, count] of eraRows) rows.set(era, (rows.get(era) ?? 0) + count);
    const full = [...rows].filter(([, count]) => count >= ERA_ROWS_MIN).sort((a, b) => b[1] - a[1] || b[0] - a[0]);
    this.#fullEras = new Set(full.slice(0, ERAS_MAX).map(([era]) => era));
    for (const stored of files) {
      const own = this.of(stored.file.isComplete ? stored.months : files.flatMap(({ months }) => months));
      if (own.size > 1) this.mixed.add(stored);
      for (const partition of own.keys()) this.files.getOrInsert(partition, []).push(stored);
    }
  }

  of(months: readonly number[]): Map<Partition, number[]> {
    return Map.groupBy(months, (month) => (this.#fullEras.has(eraOfMonth(month)) ? month : 'sparse'));
  }
}
