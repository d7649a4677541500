import { compareBytes, parseSeriesKey } from '../../core/line-protocol/index.ts';
import { partOf } from '../../core/store-client/index.ts';
import type { Series } from '../engine/index.ts';
import type { SeriesList } from './member.ts';

/** The series of a measurement over all members, in order of their keys. */
export interface SharedSeries {
  /** The id of a series is its place. */
  list: readonly Series[];
  /** The part that each belongs to. */
  parts: Uint8Array;
  /** By member: the id that it gives each series, or NONE. */
  idsOf: ReadonlyMap<number, Int32Array>;
}

export const NONE = -1;

/** Makes one list of what the members have, by their places in the group. `placedBy`: the tag that says where a series belongs. */
export function shareSeries(lists: ReadonlyMap<number, SeriesList>, placedBy: string): SharedSeries {
  const keys = [...new Set([...lists.values()].flatMap((list) => list.keys))].sort(compareBytes);
  const places = new Map(keys.map((key, place) => [key, place]));
  const parts = new Uint8Array(keys.length);
  const list = keys.map((key, id): Series => {
    // What a store has as a key can be read as one.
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
