import { isDeepStrictEqual } from 'node:util';
import { HOUR_MS, inBuckets, minus, type Span, union } from '../../../../core/base/time/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { fingerprintOf, keyOf, tokenOf } from '../../../../core/hub/history.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Archive } from '../../../archive/archive.ts';

/*
 * Merging two devices moves one's readings to the other, the target. So that a merge can be reversed, the hub stores a mark (a point with
 * the reading's timestamp and fingerprint) for each moved reading. An unmarked reading may be the target's own.
 */

const measurement = 'lattice_hub_merged';
/** Limits the time ranges that reversing a merge skips, since each one costs another edit of the store. */
const SPANS_MAX = 16;

export interface Marks {
  /** A `TOKEN TIME` key for each timestamp at which both merged devices had a reading. TOKEN is the hash of the merge's id. */
  both: ReadonlySet<string>;
  /** `TOKEN TIME FINGERPRINT` of each moved reading. */
  moved: ReadonlySet<string>;
}

/** A reading's fingerprint, cut to the 12 digits that VictoriaMetrics keeps. */
const printOf = (point: Point): number => fingerprintOf([point], false) % 1e12;

export const wasMoved = ({ moved }: Marks, token: number, time: string | bigint, point: Point): boolean =>
  moved.has(`${token} ${time} ${printOf(point)}`);

/**
 * For each reading that merging device `from` into `to` will move, yields a marker point with the reading's timestamp and fingerprint. The
 * markers make the merge reversible. Call it before the merge.
 */
export async function* marksOf(
  archive: Archive,
  site: string,
  id: string,
  { from, to, atMs }: { from: string; to: string; atMs: number },
  isRepeated: boolean,
): AsyncGenerator<Point[]> {
  const [seriesOf, tags] = [
    (device: string) => ({ tags: { site: [site], device: [device] } }),
    { site, device: String(tokenOf(id)) },
  ];
  for await (const page of archive.pages({ tags: { site: [site], device: [from, to] } }, [0, atMs + 1])) {
    const moved = await archive.read(seriesOf(from), page);
    if (moved.length === 0) continue;
    const held = new Map((await archive.read(seriesOf(to), page)).map(({ timeNs, fields }) => [timeNs, fields]));
    yield moved.map((point) => {
      // When an interrupted merge is retried, an identical reading at the target is a copy from the first attempt, not the target's own.
      const isCopy = isRepeated && isDeepStrictEqual(held.get(point.timeNs), point.fields);
      const fields = { moved: printOf(point), ...(held.has(point.timeNs) && !isCopy && { both: 1 }) };
      return { measurement, tags, timeNs: point.timeNs, fields };
    });
  }
}

export async function readMarks(archive: Archive, site: string, span: Span, isNumeric: boolean): Promise<Marks> {
  const marks = await archive.read({ tags: { site: [site] }, measurement }, span);
  return {
    both: new Set(marks.flatMap((mark) => (mark.fields['both'] === 1 ? keyOf(mark, isNumeric) : []))),
    moved: new Set(marks.map((mark) => `${keyOf(mark, isNumeric)} ${mark.fields['moved']}`)),
  };
}

/**
 * The time ranges in which a merge's target device may have readings that the merge did not move there. These are `mixed`, the range found
 * before the merge, and any other hours before the merge in which the target has such readings, because they arrived late.
 */
export async function ownSpansOf(
  archive: Archive,
  site: string,
  { token, to, atMs }: { token: number; to: string; atMs: number },
  mixed: Span,
): Promise<Span[]> {
  const series = { tags: { site: [site], device: [to] } };
  let hours: Span[] = [];
  for (const span of minus([[0, atMs + 1]], [mixed]))
    for await (const page of archive.pages(series, span)) {
      const marks = await readMarks(archive, site, page, false);
      const own = (await archive.read(series, page)).filter((one) => !wasMoved(marks, token, one.timeNs, one));
      hours = union(
        hours,
        inBuckets(
          own.map((one) => [msOf(one), msOf(one) + 1]),
          HOUR_MS,
        ),
        SPANS_MAX,
      );
    }
  return [mixed, ...hours];
}
