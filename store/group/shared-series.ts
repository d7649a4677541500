import { partOf } from '../../core/clients/store-client/index.ts';
import { compareBytes, parseSeriesKey } from '../../core/inputs/line-protocol/index.ts';
import type { Series } from '../engine/index.ts';
import type { SeriesList } from './member.ts';

/** A measurement's series across all members, sorted by key. */
export interface SharedSeries {
  /** A series' id is its index. */
  list: readonly Series[];
  parts: Uint8Array;
  /** Per member: its own id for each series, or NONE. */
  idsOf: ReadonlyMap<number, Int32Array>;
}

export const NONE = -1;

/** Merges the members' series lists, keyed by member index. `placedBy` is the partitioning tag. */
export function shareSeries(lists: ReadonlyMap<number, SeriesList>, placedBy: string): SharedSeries {
  const keys = [...new Set([...lists.values()].flatMap((list) => list.keys))].sort(compareBytes);
  const places = new Map(keys.map((key, place) => [key, place]));
  const parts = new Uint8Array(keys.length);
  const list = keys.map((key, id): Series => {
    // A stored key always parses.
    const { measurement, tags } = parseSeriesKey(key) as Exclude<ReturnType<typeof parseSeriesKey>, string>;
    parts[id] = partOf(measurement, tags.get(placedBy));
    return { id, key, tags };
  });
  const idsOf = new Map(
    [...lists].map(([member, of]) => {
      const ids = new Int32Array(keys.length).fill(NONE);
      for (const [at, key] of of.keys.entries()) ids[places.get(key) as number] = of.ids[at] as number;
      return [member, ids];
    }),
  );
  return { list, parts, idsOf };
}
