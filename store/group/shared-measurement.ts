import { LatticeError } from '../../core/base/errors/index.ts';
import type { Span } from '../../core/base/time/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { type Field, pageOf, type Run, type ScanRange, type ScanRow, type Series } from '../engine/index.ts';
import type { EndPoint, FoldRange, Grid, RemoteMeasurement, VectorCall, VectorWindow } from '../influxql/index.ts';
import type { GroupFields } from './fields.ts';
import { HeldPoints } from './held-points.ts';
import { joinWindows, partsOf } from './join.ts';
import type { FoldCall, Member, Place, SeriesPoints, Warn } from './member.ts';
import { NONE, type SharedSeries } from './shared-series.ts';

export interface PartSources {
  /** Reachable members, best first. The first that has a series is queried for it. */
  order: readonly number[];
  /** True if no member is known to have complete data, so every member that has a series is queried. */
  isUnited: boolean;
}

/** A statement's read context: the members to query and the memory limit. */
export interface Reading {
  members: readonly Member[];
  sourcesOf(part: number): PartSources;
  /** Reserves memory for fetched points. Throws QUERY_LIMIT. */
  hold(bytes: number): void;
  bytesMax: number;
}

/** The series to request from each member, with their indexes in the original request. */
type ByMember = ReadonlyMap<number, { places: number[]; ids: number[] }>;

/** One statement's view of a measurement that is spread over a group. */
export class SharedMeasurement implements RemoteMeasurement {
  readonly name: string;
  readonly fields: ReadonlyMap<string, Field>;
  matched: Span[] = [];
  readonly #nameAt: GroupFields['nameAt'];
  readonly #place: Place;
  readonly #reading: Reading;
  #shared: SharedSeries | undefined;
  readonly #held = new Map<number, HeldPoints>();
  readonly #warnings = new Set<string>();
  readonly #warn: Warn = (text) => this.#warnings.add(text);

  constructor(place: Place, { fields, nameAt }: GroupFields, reading: Reading) {
    this.name = place.measurement;
    this.fields = fields;
    this.#nameAt = nameAt;
    this.#place = place;
    this.#reading = reading;
  }

  /** Sets the merged series list of all members. Call before running the statement. */
  takeSeries(shared: SharedSeries): void {
    this.#shared = shared;
  }

  series(): readonly Series[] {
    return this.#loaded.list;
  }

  find(key: string): Series | undefined {
    return this.#loaded.list.find((one) => one.key === key);
  }

  /** The coordinator uses no rollups; each member applies its own. */
  rollups(): [] {
    return [];
  }

  warnings(): string[] {
    return [...this.#warnings];
  }

  page(series: Series, fields: readonly Field[], range: ScanRange): ScanRow[] {
    return pageOf(this.runs(series, range), fields, range);
  }

  runs(series: Series, range: Omit<ScanRange, 'rowsMax'>): Iterable<Run> {
    return this.#held.get(series.id)?.runs(range) ?? [];
  }

  async fetch(series: readonly Series[], fields: readonly Field[], range: ScanRange): Promise<void> {
    const wanted = series.filter(({ id }) => this.#held.get(id)?.serves(fields, range) !== true);
    if (wanted.length === 0) return;
    const { fromNs, toNs, descending: isDescending, rowsMax } = range;
    const { bytesMax } = this.#reading;
    const found = new Map<number, SeriesPoints[]>();
    await this.#each(wanted, async (member, ids, places) => {
      const answer = await this.#member(member).columns(
        {
          ...this.#place,
          fromNs,
          toNs,
          isDescending,
          bytesMax,
          series: ids,
          fields: fields.map((field) => this.#nameAt(member, field)),
          ...(Number.isFinite(rowsMax) ? { rowsMax } : {}),
        },
        this.#warn,
      );
      for (const [at, points] of answer.entries()) {
        const { id } = wanted[places[at] as number] as Series;
        found.set(id, [...(found.get(id) ?? []), points]);
      }
    });
    for (const [id, points] of found) {
      const held = new HeldPoints(points, fields, range);
      this.#reading.hold(held.bytes - (this.#held.get(id)?.bytes ?? 0));
      this.#held.set(id, held);
    }
  }

  release({ id }: Series): void {
    this.#reading.hold(-(this.#held.get(id)?.bytes ?? 0));
    this.#held.delete(id);
  }

  async fold(
    lists: readonly (readonly Series[])[],
    { calls, grid }: { calls: readonly VectorCall[]; grid: Grid | undefined },
    { fromNs, toNs }: FoldRange,
    passed: (rows: number) => Promise<void>,
  ): Promise<VectorWindow[][][] | undefined> {
    if (lists.some((list) => list.some(({ id }) => this.#sourcesOf(id).length > 1))) return undefined;
    const spread = lists.map((list) => this.#byMember(list));
    const isWhole = spread.every((members) => members.size <= 1);
    const parts = calls.map((call) => (isWhole ? [call.name] : partsOf(call.name)));
    if (parts.some((names) => names === undefined)) return undefined;
    const asked = (member: number): FoldCall[] =>
      calls.flatMap(({ field, size }, at): FoldCall[] =>
        (parts[at] as readonly string[]).map((name) => ({
          name,
          field: this.#nameAt(member, field),
          type: field.type,
          size,
        })),
      );
    const members = [...new Set(spread.flatMap((one) => [...one.keys()]))];
    const range = { ...this.#place, fromNs, toNs, ...(grid === undefined ? {} : { grid }) };
    const answers = await Promise.all(
      members.map(async (member) => {
        const own = [...spread.entries()].filter(([, one]) => one.has(member));
        const ids = own.map(([, one]) => one.get(member)?.ids as number[]);
        const { rows, windows } = await this.#member(member).folds(
          { ...range, calls: asked(member), lists: ids },
          this.#warn,
        );
        return { rows, windows: windows && new Map(own.map(([list], at) => [list, windows[at] as VectorWindow[][]])) };
      }),
    );
    await passed(answers.reduce((sum, { rows }) => sum + rows, 0));
    if (answers.some(({ windows }) => windows === undefined)) return undefined;
    return lists.map((_, list) => {
      const byStore = answers.map(({ windows }) => windows?.get(list)).filter((windows) => windows !== undefined);
      if (isWhole) return byStore[0] ?? calls.map(() => []);
      let from = 0;
      return calls.map(({ name, field }, call) => {
        const to = from + (parts[call] as readonly string[]).length;
        const joined = joinWindows(
          { name, type: field.type },
          byStore.map((windows) => windows.slice(from, to)),
        );
        from = to;
        return joined;
      });
    });
  }

  async ends(
    series: readonly Series[],
    field: Field,
    { fromNs, toNs }: FoldRange,
    isLast: boolean,
  ): Promise<(EndPoint | undefined)[]> {
    const ends: (EndPoint | undefined)[] = series.map(() => undefined);
    await this.#each(series, async (member, ids, places) => {
      const answer = await this.#member(member).ends(
        { ...this.#place, fromNs, toNs, series: ids, field: this.#nameAt(member, field), isLast },
        this.#warn,
      );
      for (const [at, end] of answer.entries()) {
        const place = places[at] as number;
        const known = ends[place];
        if (known === undefined || (end !== undefined && end.timeNs > known.timeNs === isLast)) ends[place] = end;
      }
    });
    return ends;
  }

  /** The store of the group from which to read a series. Undefined if no store has it, or if several stores' points must be merged. */
  holderOf({ id }: Series): Member | undefined {
    const [first, second] = this.#sourcesOf(id);
    return first === undefined || second !== undefined ? undefined : this.#member(first);
  }

  get #loaded(): SharedSeries {
    if (this.#shared !== undefined) return this.#shared;
    throw new LatticeError('INTERNAL', `The series of ${this.name} were not loaded.`);
  }

  #member(place: number): Member {
    return this.#reading.members[place] as Member;
  }

  async #each(
    series: readonly Series[],
    ask: (member: number, ids: number[], places: number[]) => Promise<void>,
  ): Promise<void> {
    await Promise.all([...this.#byMember(series)].map(([member, { ids, places }]) => ask(member, ids, places)));
  }

  #byMember(series: readonly Series[]): ByMember {
    const { idsOf } = this.#loaded;
    const members = new Map<number, { places: number[]; ids: number[] }>();
    for (const [place, { id }] of series.entries()) {
      for (const member of this.#sourcesOf(id)) {
        const asked = members.getOrInsertComputed(member, () => ({ places: [], ids: [] }));
        asked.places.push(place);
        asked.ids.push(idsOf.get(member)?.[id] as number);
      }
    }
    return members;
  }

  /** The members to query for a series. Empty if only unreachable stores have it; the result is then marked partial. */
  #sourcesOf(series: number): readonly number[] {
    const { parts, idsOf } = this.#loaded;
    const { order, isUnited } = this.#reading.sourcesOf(parts[series] as number);
    const has = (member: number): boolean => (idsOf.get(member)?.[series] ?? NONE) !== NONE;
    // Read the `sensors` measurement from every store that has it. The job that copies missed writes between replicas skips that
    // measurement, so a store that was offline may lack its newest points.
    if (isUnited || this.name === MEASUREMENTS.sensors) return order.filter(has);
    const first = order.find(has);
    return first === undefined ? [] : [first];
  }
}
