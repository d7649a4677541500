import type { ChunkCache, ChunkFile } from '../chunks/index.ts';
import type { HeadTable } from '../head/index.ts';
import { type Deletion, isDeleted, withoutDeleted } from './deletions.ts';
import type { Source } from './runs.ts';

export function fileSources(
  { file, generation }: { file: ChunkFile; generation: number },
  { measurement, series, era }: { measurement: number; series: number; era: number },
  cache: Pick<ChunkCache, 'read'>,
  deletions: readonly Deletion[],
): Source[] {
  const sources: Source[] = [];
  const { entries } = file;
  for (const group of file.groups(measurement)) {
    if (group.era !== era) continue;
    for (let at = file.firstFor(group, series); at < group.end && entries.firstSeries(at) <= series; at++) {
      const span = { era: group.era, firstNs: entries.firstNs(at), lastNs: entries.lastNs(at) };
      // Skips fully deleted chunks without reading them.
      if (isDeleted(span, series, generation, deletions)) continue;
      sources.push({
        era: span.era,
        firstNs: span.firstNs,
        lastNs: span.lastNs,
        generation,
        read() {
          const run = cache.read(file, at)?.run(series);
          return run === undefined ? [] : withoutDeleted(run, series, generation, deletions);
        },
      });
    }
  }
  return sources;
}

export function headSource(
  table: HeadTable,
  generation: number,
  series: number,
  deletions: readonly Deletion[],
): Source | undefined {
  if ((table.last[series] ?? 0) === 0) return undefined;
  return {
    era: table.era,
    firstNs: table.firstNs,
    lastNs: table.lastNs,
    generation,
    read(fromNs) {
      const run = table.run(series, fromNs);
      return run === undefined ? [] : withoutDeleted(run, series, generation, deletions);
    },
  };
}
