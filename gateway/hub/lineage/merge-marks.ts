import { keyOf, tokenOf } from '../../../core/hub/history.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { Span } from '../../../core/time/index.ts';
import type { Archive } from '../../archive/archive.ts';

/* A merge leaves a mark at each timestamp of its target's own readings, which distinguishes them from the moved ones. */

const measurement = 'lattice_hub_merged';

/** By `TOKEN TIME`: whether the other device had a reading at that time too. */
export type Marks = ReadonlyMap<string, boolean>;

/** Call it before the merge. */
export async function* marksOf(
  archive: Archive,
  site: string,
  id: string,
  { from, to, atMs }: { from: string; to: string; atMs: number },
): AsyncGenerator<Point[]> {
  const [seriesOf, tags] = [
    (...device: string[]) => ({ tags: { site: [site], device } }),
    { site, device: String(tokenOf(id)) },
  ];
  for await (const page of archive.pages(seriesOf(from, to), [0, atMs + 1])) {
    const own = await archive.read(seriesOf(to), page);
    if (own.length === 0) continue;
    const moved = new Set((await archive.read(seriesOf(from), page)).map(({ timeNs }) => timeNs));
    yield own.map(({ timeNs }) => ({ measurement, tags, timeNs, fields: { both: Number(moved.has(timeNs)) } }));
  }
}

export async function readMarks(archive: Archive, site: string, span: Span, isNumeric: boolean): Promise<Marks> {
  const marks = await archive.read({ tags: { site: [site] }, measurement }, span);
  return new Map(marks.map((mark) => [keyOf(mark, isNumeric), mark.fields['both'] === 1]));
}
