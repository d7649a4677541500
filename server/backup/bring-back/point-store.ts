import { LatticeError } from '../../../core/base/errors/index.ts';
import { quoteIdentifier as quoted, quoteLiteral } from '../../../core/clients/store-client/index.ts';
import { encodePoint } from '../../../core/inputs/line-protocol/encode.ts';
import { compareBytes, formatSeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { pointsOf, type RepairSide, readPolicies } from '../../../gateway/outputs/index.ts';
import type { Engine } from '../../../store/engine/index.ts';
import type { Place } from '../../../store/group/member.ts';

const PAGE_ROWS = 2_000;

/** A time range of one series. Both ends are inclusive. */
export type Stretch = Place & { tags: Point['tags']; fromNs: bigint; toNs: bigint };

export interface PointStore {
  /** The stretch's first PAGE_ROWS points. */
  read(stretch: Stretch): Promise<Point[]>;
  write(place: Place, points: readonly Point[]): Promise<void>;
  policies(database: string): Promise<{ name: string; keepMs: number; isDefault: boolean }[]>;
}

export const keyOf = ({ measurement, tags }: Pick<Point, 'measurement' | 'tags'>): string =>
  formatSeriesKey({ measurement, tags: new Map(Object.entries(tags).sort(([a], [b]) => compareBytes(a, b))) });

export async function* pagesOf(store: PointStore, stretch: Stretch): AsyncGenerator<Point[]> {
  for (let { fromNs } = stretch; fromNs <= stretch.toNs;) {
    const page = await store.read({ ...stretch, fromNs });
    if (page.length > 0) yield page;
    if (page.length < PAGE_ROWS) return;
    fromNs = (page.at(-1) as Point).timeNs + 1n;
  }
}

/** The fields that the store has at the timestamps of `points`, which are of one series and in order. */
export async function heldAt(store: PointStore, place: Place, points: readonly Point[]) {
  const held = new Map<bigint, Point['fields'] | undefined>(points.map(({ timeNs }) => [timeNs, undefined]));
  const [first, last] = [points[0], points.at(-1)];
  if (first === undefined || last === undefined) return held;
  for await (const page of pagesOf(store, { ...place, ...first, fromNs: first.timeNs, toNs: last.timeNs }))
    for (const { timeNs, fields } of page) if (held.has(timeNs)) held.set(timeNs, fields);
  return held;
}

/** Reduces `points` to the values that the store lacks. */
export async function lackingIn(store: PointStore, place: Place, points: readonly Point[]): Promise<Point[]> {
  const held = await heldAt(store, place, points);
  return points.flatMap((point) => {
    const left = Object.entries(point.fields).filter(([name]) => !Object.hasOwn(held.get(point.timeNs) ?? {}, name));
    return left.length > 0 ? { ...point, fields: Object.fromEntries(left) } : [];
  });
}

function assertStored(reason: string | undefined): void {
  if (reason !== undefined) throw new LatticeError('STORE_REJECTED', `The store rejected readings: ${reason}.`);
}

export function engineStore(engine: Engine): PointStore {
  return {
    async read({ database, policy, measurement, tags, fromNs, toNs }) {
      const source = engine.database(database)?.policy(policy)?.measurement(measurement);
      const [series, fields] = [source?.find(keyOf({ measurement, tags })), [...(source?.fields.values() ?? [])]];
      const page = series && source?.page(series, fields, { fromNs, toNs, descending: false, rowsMax: PAGE_ROWS });
      const rows = page?.map(([timeNs, ...values]) => ({ timeNs, values })) ?? [];
      return pointsOf({ policy, measurement, fields }, { tags, columns: fields.map(({ name }) => name), rows });
    },
    async write({ database, policy }, points) {
      if (!engine.database(database)) await engine.createDatabase(database);
      const body = Buffer.from(points.map(encodePoint).join('\n'));
      const { malformed, dropReason } = await engine.write({ database, policy, body, stampUnitNs: 1n, isOld: true });
      assertStored(malformed[0] ?? dropReason);
    },
    policies: async (database) =>
      (engine.database(database)?.policies ?? []).map((one) => {
        return { ...one, keepMs: Number(one.durationNs) / 1e6 || Number.POSITIVE_INFINITY };
      }),
  };
}

/** A running store, or through it its group. Integers are read as floats. */
export function remoteStore(clientOf: (database: string) => RepairSide): PointStore {
  return {
    async read(stretch) {
      const { database, policy, measurement, tags, fromNs, toNs } = stretch;
      const ofTags = Object.entries(tags).map(([name, value]) => `${quoted(name)}::tag = ${quoteLiteral(value)} AND `);
      const found = await clientOf(database).readExact(
        `SELECT *::field FROM ${quoted(policy)}.${quoted(measurement)} WHERE ${ofTags.join('')}time >= ${fromNs} AND time <= ${toNs} GROUP BY * LIMIT ${PAGE_ROWS}`,
      );
      const pages = found.map((series) => pointsOf({ policy, measurement, fields: [] }, series));
      return pages.find(([first]) => first && keyOf(first) === keyOf(stretch)) ?? [];
    },
    write: async ({ database, policy }, points) =>
      assertStored((await clientOf(database).writeTo(points, { policy })).rejected[0]?.reason),
    policies: (database) => readPolicies(clientOf(database), database, new AbortController().signal),
  };
}
