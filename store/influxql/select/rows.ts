import { RE2JS } from 're2js';
import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { CallExpr, Expr, RefExpr, SelectStatement, Source } from '../ast.ts';
import { type Compiled, compile } from '../expression.ts';
import { castTo, type Kind } from '../operators.ts';
import { columnNames, extraColumns, kindOfResult, print } from '../plan/index.ts';
import type { ResultValue } from '../result.ts';
import { rowBytes } from '../sizes.ts';
import { computeCalls, SELECTORS } from './call.ts';
import { limitPoints } from './limit.ts';
import type { Options, Run } from './options.ts';
import { compareSeries, isSameSeries, type Point } from './points.ts';
import { readSources } from './sources.ts';
import type { Row, Table } from './table.ts';

/** The position of a name's or function's value while a row is assembled. */
interface Slot {
  at: number;
  kind: Kind;
}

type Values = ResultValue[];

/** Values assembled between time slice checks. */
const TURN_VALUES = 16_384;

/** Assembles the points of a statement's names and functions into rows, at once or in batches. */
export class RowBuilder {
  readonly columns: Table['columns'];
  readonly calls: readonly CallExpr[];
  /** Fields and tags used outside functions. Their order breaks timestamp ties. */
  readonly beside: readonly RefExpr[];
  readonly #besideSlots: readonly Slot[];
  readonly #symbols = new Symbols();
  readonly #compiled: readonly Compiled<Values>[];
  readonly #isWritten: boolean;
  /** The last row's values, for fill(previous). */
  readonly #values: Values;
  readonly #read = (column: Compiled<Values>): ResultValue => shown(column.read(this.#values));
  #series: Point | undefined;

  constructor(statement: SelectStatement) {
    const symbols = this.#symbols;
    this.#isWritten = statement.target !== undefined;
    const exprs = statement.fields.flatMap(({ expr }): Expr[] => [
      expr,
      ...(this.#isWritten ? [] : extraColumns(expr)),
    ]);
    this.#compiled = exprs.map((expr) => symbols.compile(expr));
    const names = columnNames(statement);
    this.columns = this.#compiled.map(({ kind }, at) => ({ name: names[at] as string, kind }));
    this.calls = [...symbols.calls.values()].map(({ expr }) => expr);
    const beside = [...symbols.refs.values()].sort((a, b) => compareBytes(a.expr.name, b.expr.name));
    this.beside = beside.map(({ expr }) => expr);
    this.#besideSlots = beside.map(({ slot }) => slot);
    this.#values = Array.from({ length: symbols.size }, () => null);
  }

  async compute(sources: readonly Source[], options: Options, run: Run): Promise<Row[]> {
    const scope: Options = { ...options, beside: this.beside };
    if (this.calls.length === 0) {
      if (this.#besideSlots.every((slot) => slot.kind === undefined)) return [];
      return this.rowsOf(limitPoints(await readSources(undefined, sources, scope, run), options.rows), options, run);
    }
    const calls = [...this.#symbols.calls.values()].filter(({ slot }) => slot.kind !== undefined);
    const isSelector = this.calls.length === 1 && calls.every(({ expr }) => SELECTORS.has(expr.name));
    const streams = await computeCalls(
      calls.map(({ expr }) => expr),
      { ...scope, rows: { limit: 0, offset: 0 } },
      { sources, run, isSelector, isWritten: this.#isWritten },
    );
    const scanners = streams.map(
      ({ points }, at) =>
        new Scanner(limitPoints(points, options.rows), [calls[at]?.slot, ...this.#besideSlots], options),
    );
    return this.#assemble(scanners, options, run);
  }

  rowsOf(points: readonly Point[], options: Options, run: Run): Promise<Row[]> {
    return this.#assemble([new Scanner(points, [undefined, ...this.#besideSlots], options)], options, run);
  }

  /**
   * Builds row `at` of a statement that selects only functions, from one column of results per function. `gaps` has the fill values for
   * missing results; without it, a row with no results is undefined.
   */
  valuesAt(columns: readonly (number[] | undefined)[], at: number, gaps?: Values): Values | undefined {
    let isEmpty = gaps === undefined;
    for (let call = 0; call < columns.length; call++) {
      const value = columns[call]?.[at] ?? Number.NaN;
      isEmpty &&= Number.isNaN(value);
      this.#values[call] = Number.isNaN(value) ? (gaps?.[call] ?? null) : value;
    }
    return isEmpty ? undefined : this.#compiled.map(this.#read);
  }

  async #assemble(scanners: readonly Scanner[], options: Options, { reader }: Run): Promise<Row[]> {
    const rows: Row[] = [];
    const values = this.#values;
    const turnRows = Math.ceil(TURN_VALUES / this.columns.length);
    for (;;) {
      const head = nextHead(scanners, options.isDescending);
      if (head === undefined) break;
      if (this.#series === undefined || !isSameSeries(this.#series, head)) values.fill(null);
      this.#series = head;
      for (const scanner of scanners) scanner.take(head, values);
      const { name, tags, timeNs } = head;
      const row = { name, tags, timeNs, values: this.#compiled.map(this.#read) };
      // Only aggregate rows count toward the row limit here; raw rows were counted when read.
      reader.hold(rowBytes(row.values), this.calls.length > 0 ? 1 : 0);
      if (rows.push(row) % turnRows === 0) await reader.passed(0);
    }
    await reader.passed(0);
    return rows;
  }
}

/** NaN becomes null. */
function shown(value: ReturnType<Compiled<Values>['read']>): ResultValue {
  return value instanceof RE2JS || (typeof value === 'number' && Number.isNaN(value)) ? null : value;
}

/** Deduplicates names and calls, so that each is computed once. */
class Symbols {
  readonly refs = new Map<string, { expr: RefExpr; slot: Slot }>();
  readonly calls = new Map<string, { expr: CallExpr; slot: Slot }>();
  size = 0;

  compile(expr: Expr): Compiled<Values> {
    return compile<Values>(expr, {
      dividesToFloat: true,
      resolve: (one) => {
        const { at, kind } = one.type === 'ref' ? this.#note(this.refs, one) : this.#note(this.calls, one);
        return { kind, read: (values) => values[at] as ResultValue };
      },
    });
  }

  #note<E extends RefExpr | CallExpr>(known: Map<string, { expr: E; slot: Slot }>, expr: E): Slot {
    const key = print(expr);
    const entry = known.getOrInsertComputed(key, () => ({ expr, slot: { at: this.size++, kind: kindOfResult(expr) } }));
    return entry.slot;
  }
}

/** The scanners' earliest next point, in result order. */
function nextHead(scanners: readonly Scanner[], isDescending: boolean): Point | undefined {
  if (scanners.length === 1) return scanners[0]?.head;
  let first: Point | undefined;
  for (const { head } of scanners) {
    if (head === undefined) continue;
    const order = first === undefined ? -1 : compareSeries(head, first, isDescending);
    const isEarlier = first !== undefined && (isDescending ? head.timeNs > first.timeNs : head.timeNs < first.timeNs);
    if (order < 0 || (order === 0 && isEarlier)) first = head;
  }
  return first;
}

class Scanner {
  readonly #points: readonly Point[];
  readonly #slots: readonly (Slot | undefined)[];
  readonly #fill: Options['fill'];
  #at = 0;

  /** The first slot takes the point's value, the rest the other fields and tags selected with it. */
  constructor(points: readonly Point[], slots: readonly (Slot | undefined)[], options: Options) {
    this.#points = points;
    this.#slots = slots;
    this.#fill = options.fill;
  }

  get head(): Point | undefined {
    return this.#points[this.#at];
  }

  /** Consumes the next point if it belongs to the row; otherwise applies fill(). */
  take(row: Point, values: Values): void {
    const point = this.head;
    const belongs = point !== undefined && point.timeNs === row.timeNs && isSameSeries(point, row);
    if (belongs) this.#at++;
    for (let index = 0; index < this.#slots.length; index++) {
      const slot = this.#slots[index];
      if (slot === undefined) continue;
      const value = !belongs ? null : index === 0 ? point.value : (point.beside[index - 1] ?? null);
      if (value !== null) values[slot.at] = value;
      // fill(previous) keeps the previous row's value.
      else if (this.#fill !== 'previous') {
        values[slot.at] = typeof this.#fill === 'number' ? castTo(this.#fill, slot.kind) : null;
      }
    }
  }
}
