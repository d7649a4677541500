import type { PolicyRecord } from '../catalogue/index.ts';
import { Entries } from '../chunks/frame.ts';
import { toTimeNs } from '../era.ts';
import type { StoredFile } from '../points.ts';
import type { Hole } from '../snapshot-types.ts';

const WHOLE_FILE = { chunk: undefined, rows: 0, fromNs: -(2n ** 63n) + 2n, toNs: 2n ** 63n - 2n };

/** Reads a frame's header. `chunk` is its part that is the same in a file and in a snapshot of that file. */
export function describeFrame(header: Buffer) {
  const entry = new Entries(new Uint8Array(header));
  const [fromNs, toNs] = [toTimeNs(entry.era(0), entry.firstNs(0)), toTimeNs(entry.era(0), entry.lastNs(0))];
  return { chunk: header.toString('base64', 12), rows: entry.rows(0), fromNs, toNs };
}

export function holesOf({ file, generation }: StoredFile, policy: PolicyRecord): Hole[] {
  const { entries } = file;
  return [...policy.measurements.values()].flatMap(({ id, name, seriesByKey, deletions }) => {
    const place = { database: policy.database.name, policy: policy.name, measurement: name, file: file.id };
    const deletedIn = (series: number) =>
      deletions
        .filter((one) => generation <= one.generation && one.series.has(series))
        .map(({ from, to }) => ({ fromNs: toTimeNs(from.era, from.offsetNs), toNs: toTimeNs(to.era, to.offsetNs) }));
    const between = (first: number, last: number): Hole['series'] =>
      [...seriesByKey.values()].flatMap(({ id, key }) =>
        id < first || id > last ? [] : { key, deleted: deletedIn(id) },
      );
    if (!file.isComplete) return { ...place, ...WHOLE_FILE, series: between(0, Number.POSITIVE_INFINITY) };
    return [...file.damaged].flatMap((at): Hole[] => {
      const series = entries.measurement(at) === id ? between(entries.firstSeries(at), entries.lastSeries(at)) : [];
      return series.length > 0 ? [{ ...place, ...describeFrame(entries.header(at)), series }] : [];
    });
  });
}
