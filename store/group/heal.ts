import { type Placement, partOf } from '../../core/clients/store-client/index.ts';
import { parseSeriesKey, type SeriesKey } from '../../core/inputs/line-protocol/index.ts';
import {
  type Engine,
  type Field,
  type Loss,
  type LostExtent,
  linesOf,
  type Measurement,
  pageOf,
  type ScanRow,
} from '../engine/index.ts';
import { COMPLETENESS } from './completeness.ts';
import { HeldPoints } from './held-points.ts';
import type { Member, Place, PolicySchema, Schema } from './member.ts';

export interface Healing {
  members: readonly Member[];
  /** This store's index in `members`. */
  own: number;
  /** The names of the members whose copies predate the loss; by default, all. */
  witnesses: readonly string[] | undefined;
  schemas: ReadonlyMap<number, Schema>;
  placement: Placement;
  placedBy: string;
  engine: Engine;
  /** Rejects once the store closes. */
  pause(): Promise<void>;
}

/** The most values (rows times fields) fetched in one page. */
const PAGE_VALUES = 32_768;
const ALL_TIME = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n };

/**
 * Copies lost points from the other stores; if the lost range is unknown, compares everything. Resolves true if all are restored:
 * every shard has another owner that is complete, undamaged and a witness.
 */
export async function heal(loss: Loss, healing: Healing): Promise<boolean> {
  const { members, own, schemas, placement, engine } = healing;
  const isAllNew = [...schemas.values()].every(({ completeness }) => completeness === COMPLETENESS.new);
  const trusted = new Set<number>();
  for (const [at, { databases, completeness }] of schemas) {
    if (at === own) continue;
    let isIntact = healing.witnesses?.includes((members[at] as Member).name) ?? true;
    const warn = (): void => {
      isIntact = false;
    };
    for (const { name: database, policies } of databases) {
      for (const policy of policies) await copyPolicy(loss, healing, members[at] as Member, { database, policy, warn });
    }
    if (isIntact && (isAllNew || completeness > COMPLETENESS.new)) trusted.add(at);
  }
  const isFilled = (loss.extents ?? []).every((extent) => rowsIn(engine, extent) >= extent.rowsMin);
  return isFilled && placement.partsWithout(trusted).length === 0;
}

async function copyPolicy(
  { extents }: Loss,
  { own, placement, placedBy, engine, pause }: Healing,
  peer: Member,
  { database, policy, warn }: { database: string; policy: PolicySchema; warn: () => void },
): Promise<void> {
  for (const { name: measurement, fields: types } of policy.measurements) {
    const place = { database, policy: policy.name, measurement };
    const extent = extents?.find((one) => isSamePlace(one, place));
    if (extents !== undefined && extent === undefined) continue;
    const lostKeys = extent && new Set(extent.keys);
    const isWanted = (key: string): boolean =>
      lostKeys?.has(key) ??
      placement.isOwner(own, partOf(measurement, (parseSeriesKey(key) as SeriesKey).tags.get(placedBy)));
    const fields = types.map(([name, type], id): Field => ({ id, name, type }));
    const rowsMax = Math.ceil(PAGE_VALUES / Math.max(1, fields.length));
    const request = { ...place, fields: fields.map(({ name }) => name), isDescending: false, rowsMax };
    const { ids, keys } = await peer.series(place);
    for (const [at, key] of keys.entries()) {
      if (!isWanted(key)) continue;
      const { toNs } = extent ?? ALL_TIME;
      for (let { fromNs } = extent ?? ALL_TIME; fromNs <= toNs;) {
        const series = [ids[at] as number];
        let isDamaged = false;
        const found = await peer.columns(
          { ...request, series, fromNs, toNs, bytesMax: 2 ** 30 },
          () => (isDamaged = true),
        );
        if (isDamaged) warn();
        const range = { fromNs, toNs, descending: false, rowsMax };
        const rows = pageOf(new HeldPoints(found, fields, range).runs(range), fields, range);
        const lacking = lackingOf(measurementAt(engine, place), key, fields, rows, isDamaged);
        if (lacking.length > 0) {
          // Creates the database and policy if missing, since the lost log record may be the one that created them.
          await engine.createDatabase(database);
          if (engine.database(database)?.policy(policy.name) === undefined)
            await engine.createPolicy(database, policy.name, policy);
          const body = Buffer.from(linesOf(key, fields, lacking));
          await engine.write({ database, policy: policy.name, body, stampUnitNs: 1n, isOld: true });
        }
        await pause();
        if (rows.length < rowsMax) break;
        fromNs = (rows.at(-1) as ScanRow)[0] + 1n;
      }
    }
  }
}

/** The rows that are missing here, or different, since a lost chunk may have overwritten older values. So a damaged peer replaces none. */
function lackingOf(
  measurement: Measurement | undefined,
  key: string,
  fields: readonly Field[],
  rows: ScanRow[],
  isPeerDamaged: boolean,
): ScanRow[] {
  const series = measurement?.find(key);
  const [first, last] = [rows[0], rows.at(-1)];
  if (measurement === undefined || series === undefined || first === undefined || last === undefined) return rows;
  // A field that this store lacks gets id -1, which matches no column.
  const ownFields = fields.map((field) => measurement.fields.get(field.name) ?? { ...field, id: -1 });
  const range = {
    fromNs: first[0],
    toNs: last[0],
    descending: false,
    rowsMax: isPeerDamaged ? Infinity : 2 * rows.length,
  };
  const own = new Map(measurement.page(series, ownFields, range).map((row) => [row[0], row]));
  const merged = (row: ScanRow) => row.map((value, at) => own.get(row[0])?.[at] ?? value) as ScanRow;
  return (isPeerDamaged ? rows.map(merged) : rows).filter((row) =>
    row.some((value, at) => value !== null && value !== own.get(row[0])?.[at]),
  );
}

function rowsIn(engine: Engine, extent: LostExtent): number {
  const measurement = measurementAt(engine, extent);
  let rows = 0;
  for (const series of extent.keys.flatMap((key) => measurement?.find(key) ?? [])) {
    for (const { from, to } of measurement?.runs(series, { ...extent, descending: false }) ?? []) rows += to - from;
  }
  return rows;
}

function measurementAt(engine: Engine, { database, policy, measurement }: Place): Measurement | undefined {
  return engine.database(database)?.policy(policy)?.measurement(measurement);
}

function isSamePlace(a: Place, b: Place): boolean {
  return a.database === b.database && a.policy === b.policy && a.measurement === b.measurement;
}
