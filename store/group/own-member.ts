import { randomUUID } from 'node:crypto';
import { LatticeError } from '../../core/base/errors/index.ts';
import {
  type Column,
  ColumnBuilder,
  type Engine,
  type Field,
  type Measurement,
  type Run,
  type Series,
  type WriteOutcome,
  type WriteRequest,
} from '../engine/index.ts';
import { type EndPoint, endOf, foldSeries, matchedHours, partsOf } from '../influxql/index.ts';
import type { Budgeted } from './budgeted.ts';
import type { Completeness } from './completeness.ts';
import type {
  ColumnsRequest,
  EndsRequest,
  FoldsAnswer,
  FoldsRequest,
  GroupChange,
  Member,
  Piece,
  Place,
  Schema,
  Selection,
  SeriesList,
  SeriesPoints,
  Warn,
} from './member.ts';
import { MemberOffline } from './remote-member.ts';

/** Rows copied between yields to other requests. */
const TURN_ROWS = 65_536;
const ROW_BYTES = 8;

/** The local store as a group member, for local queries and for peers' requests. */
export class OwnMember implements Member {
  readonly name: string;
  readonly #engine: Engine;
  readonly #pause: () => Promise<void>;
  readonly #completeness: Pick<Completeness, 'rank' | 'uptimeMs' | 'behind'>;
  readonly #budgeted: Budgeted;
  readonly #start = randomUUID();
  readonly #versions = new WeakMap<readonly Series[], string>();
  readonly #byId = new WeakMap<readonly Series[], ReadonlyMap<number, Series>>();
  #lists = 0;

  constructor(
    name: string,
    engine: Engine,
    pause: () => Promise<void>,
    completeness: Pick<Completeness, 'rank' | 'uptimeMs' | 'behind'>,
    budgeted: Budgeted = (work) => work(() => {}),
  ) {
    this.#budgeted = budgeted;
    this.name = name;
    this.#completeness = completeness;
    this.#engine = engine;
    this.#pause = pause;
  }

  async schema(): Promise<Schema> {
    const databases = this.#engine.databases().map(({ name, policies }) => ({
      name,
      policies: policies.map((policy) => ({
        name: policy.name,
        durationNs: policy.durationNs,
        isDefault: policy.isDefault,
        measurements: policy.measurements().map((measurement) => ({
          name: measurement.name,
          fields: [...measurement.fields.values()].map(({ name, type }): [string, Field['type']] => [name, type]),
          version: this.#versionOf(measurement.series()),
          matched: matchedHours(measurement),
        })),
      })),
    }));
    const { rank: completeness, uptimeMs, behind } = this.#completeness;
    // A damaged store lists itself as behind, so that every coordinator prefers another replica.
    const isDamaged = this.#engine.damage.losses().length > 0;
    return { databases, completeness, uptimeMs, behind: isDamaged ? [...behind, this.name] : behind };
  }

  async series(place: Place): Promise<SeriesList> {
    const series = this.#measurement(place)?.series() ?? [];
    return { ids: series.map(({ id }) => id), keys: series.map(({ key }) => key) };
  }

  columns(request: ColumnsRequest, warn: Warn): Promise<SeriesPoints[]> {
    return this.#budgeted((hold) => this.#columns(request, warn, hold));
  }

  folds(request: FoldsRequest, warn: Warn): Promise<FoldsAnswer> {
    return this.#budgeted((hold) => this.#folds(request, warn, hold));
  }

  async #columns(request: ColumnsRequest, warn: Warn, hold: (bytes: number) => void): Promise<SeriesPoints[]> {
    const { fromNs, toNs, isDescending, rowsMax, bytesMax } = request;
    const measurement = this.#measurement(request);
    const fields = request.fields.map((name) => measurement?.fields.get(name));
    const answer: SeriesPoints[] = [];
    const rowBytes = (1 + fields.length) * ROW_BYTES;
    let rows = 0;
    let turnEnd = TURN_ROWS;
    for (const series of this.#seriesOf(measurement, request.series)) {
      const points: SeriesPoints = { pieces: [], isCut: false };
      answer.push(points);
      if (measurement === undefined || series === undefined) continue;
      let left = rowsMax ?? Number.POSITIVE_INFINITY;
      for (const run of measurement.runs(series, { fromNs, toNs, descending: isDescending })) {
        const columns = fields.map((field) => (field === undefined ? undefined : run.column(field.id)));
        const part = rowsMax === undefined ? all(run) : firstRows(run, columns, left, isDescending);
        left -= part.taken;
        rows += part.to - part.from;
        if (rows * rowBytes > bytesMax) throw tooMuch(bytesMax);
        hold((part.to - part.from) * (1 + columns.filter((column) => column !== undefined).length) * ROW_BYTES);
        if (part.to > part.from) points.pieces.push(copyOf(run, columns, part.from, part.to));
        if (left > 0) continue;
        points.isCut = true;
        break;
      }
      if (isDescending) points.pieces.reverse();
      if (rows < turnEnd) continue;
      turnEnd = rows + TURN_ROWS;
      await this.#pause();
    }
    this.#warn(request, warn);
    return answer;
  }

  async #folds(
    { calls, grid, lists, ...selection }: FoldsRequest,
    warn: Warn,
    hold: (bytes: number) => void,
  ): Promise<FoldsAnswer> {
    const measurement = this.#measurement(selection);
    if (measurement === undefined) return { rows: 0, windows: lists.map(() => calls.map(() => [])) };
    // Looks up each field locally, since it may be missing on this store or have a different type here.
    const known = calls.map((call) => ({ call, field: measurement.fields.get(call.field) }));
    if (known.some(({ call, field }) => field !== undefined && field.type !== call.type)) {
      return { rows: 0, windows: undefined };
    }
    const here = known.flatMap(({ call, field }) =>
      field === undefined ? [] : [{ name: call.name, field, size: call.size }],
    );
    let rows = 0;
    const passed = async (some: number): Promise<void> => {
      if (Math.floor(rows / TURN_ROWS) !== Math.floor((rows + some) / TURN_ROWS)) await this.#pause();
      rows += some;
    };
    // Reads raw points for `last`, since combining it across stores needs exact timestamps, which rollups lack.
    const isJoinedByStamp = here.some(({ name }) => name === 'last');
    const parts = isJoinedByStamp ? [selection] : partsOf(measurement, here, selection, grid);
    const windows: FoldsAnswer['windows'] = [];
    for (const list of lists) {
      const series = this.#seriesOf(measurement, list).filter((one) => one !== undefined);
      const found = await foldSeries(measurement, series, { calls: here, grid, parts }, passed, hold);
      if (found === undefined) return { rows, windows: undefined };
      let at = 0;
      windows.push(known.map(({ field }) => (field === undefined ? [] : (found[at++] ?? []))));
    }
    this.#warn({ ...selection, series: lists.flat() }, warn);
    return { rows, windows };
  }

  async ends(
    { field: name, isLast, series, ...selection }: EndsRequest,
    warn: Warn,
  ): Promise<(EndPoint | undefined)[]> {
    const measurement = this.#measurement(selection);
    const field = measurement?.fields.get(name);
    const ends = this.#seriesOf(measurement, series).map((one) => {
      if (measurement === undefined || field === undefined || one === undefined) return undefined;
      return endOf(measurement, one, field, selection, isLast);
    });
    this.#warn({ ...selection, series }, warn);
    return ends;
  }

  async change(change: GroupChange): Promise<void> {
    const engine = this.#engine;
    switch (change.type) {
      case 'createDatabase':
        return engine.createDatabase(change.name);
      case 'dropDatabase':
        return engine.dropDatabase(change.name);
      case 'createPolicy':
      case 'alterPolicy':
        // Creates the database first, since a store that was down may lack it.
        await engine.createDatabase(change.database);
        return engine.createPolicy(change.database, change.name, change);
      case 'dropPolicy':
        return this.#has(change.database, change.name) ? engine.dropPolicy(change.database, change.name) : undefined;
      case 'dropMeasurement':
        return this.#has(change.database) ? engine.dropMeasurement(change.database, change.name) : undefined;
      case 'dropSeries': {
        const { database, measurement, keys } = change;
        if (this.#has(database)) await engine.dropSeries(database, measurement, keys.map(keyed));
        return undefined;
      }
      case 'deleteRange': {
        const { database, measurement, keys, fromNs, toNs } = change;
        if (this.#has(database)) await engine.deleteRange(database, measurement, keys.map(keyed), fromNs, toNs);
        return undefined;
      }
    }
  }

  async write(request: WriteRequest): Promise<WriteOutcome> {
    const { database, policy } = request;
    try {
      // Creates a missing database, since this store may have lost its disk and not be repaired yet.
      if (!this.#has(database)) await this.#engine.createDatabase(database);
      if (policy === undefined || this.#has(database, policy)) return await this.#engine.write(request);
    } catch (error) {
      // A local failure, such as a full disk, counts as offline, so that another owner can take the write.
      throw new MemberOffline(this.name, error);
    }
    throw new LatticeError('STORE_NOT_FOUND', `retention policy not found: ${policy}`);
  }

  close(): void {}

  #warn(selection: Selection, warn: Warn): void {
    const measurement = this.#measurement(selection);
    if (!measurement?.warnings?.(selection).length) return;
    const series = this.#seriesOf(measurement, selection.series).filter((one) => one !== undefined);
    for (const text of measurement.warnings(selection, series)) warn(text);
  }

  #has(database: string, policy?: string): boolean {
    const found = this.#engine.database(database);
    return found !== undefined && (policy === undefined || found.policy(policy) !== undefined);
  }

  #measurement({ database, policy, measurement }: Place): Measurement | undefined {
    return this.#engine.database(database)?.policy(policy)?.measurement(measurement);
  }

  #versionOf(series: readonly Series[]): string {
    return this.#versions.getOrInsertComputed(series, () => `${this.#start}/${this.#lists++}`);
  }

  /** Undefined for series that have since been dropped. */
  #seriesOf(measurement: Measurement | undefined, ids: readonly number[]): (Series | undefined)[] {
    const all = measurement?.series() ?? [];
    const byId = this.#byId.getOrInsertComputed(all, () => new Map(all.map((series) => [series.id, series])));
    return ids.map((id) => byId.get(id));
  }
}

/** `taken` counts the rows that apply toward the row limit. */
interface Rows {
  from: number;
  to: number;
  taken: number;
}

const keyed = (key: string): { key: string } => ({ key });

function tooMuch(bytesMax: number): LatticeError {
  return new LatticeError('QUERY_LIMIT', `the query gathers more than limits.gatherBytesMax = ${bytesMax} bytes`);
}

const all = ({ from, to }: Run): Rows => ({ from, to, taken: 0 });

/** A run's rows up to the `wanted`th that has a value, in scan order. */
function firstRows(run: Run, columns: readonly (Column | undefined)[], wanted: number, isDescending: boolean): Rows {
  let taken = 0;
  const step = isDescending ? -1 : 1;
  let at = isDescending ? run.to - 1 : run.from;
  for (; taken < wanted && at >= run.from && at < run.to; at += step) {
    if (columns.length === 0 || columns.some((column) => !Number.isNaN(column?.values[at] ?? Number.NaN))) taken++;
  }
  return isDescending ? { from: at + 1, to: run.to, taken } : { from: run.from, to: at, taken };
}

/** Copies rows of a run, since the in-memory columns behind it keep changing. */
function copyOf(run: Run, columns: readonly (Column | undefined)[], from: number, to: number): Piece {
  return {
    era: run.era,
    timesNs: run.timesNs.slice(from, to),
    columns: columns.map((column) => {
      if (column === undefined) return undefined;
      const copy = new ColumnBuilder(to - from);
      copy.copy(0, column, from, to);
      return copy;
    }),
  };
}
