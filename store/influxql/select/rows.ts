import { RE2JS } from 're2js';
import { compareBytes } from '../../../core/line-protocol/index.ts';
import type { CallExpr, Expr, RefExpr, SelectStatement } from '../ast.ts';
import { type Compiled, compile } from '../expression.ts';
import { castTo, type Kind } from '../operators.ts';
import { columnNames, extraColumns, kindOfResult, print } from '../plan/index.ts';
import type { ResultValue } from '../result.ts';
import { computeCalls, SELECTORS } from './call.ts';
import { limitPoints } from './limit.ts';
import type { Options, Run } from './options.ts';
import { compareSeries, isSameSeries, type Point, type Stream } from './points.ts';
import { readSources } from './sources.ts';
import type { Row, Table } from './table.ts';

/** Where the value of a name or a function stands while a row is put together. */
interface Slot {
  at: number;
  kind: Kind;
}

type Values = ResultValue[];

/** Rows that are put together before the clock is looked at. */
const TURN_ROWS = 4_096;

/** Computes the rows of a SELECT whose plan is made, in order of series and time. */
export async function computeRows(statement: SelectStatement, options: Options, run: Run): Promise<Table> {
  const symbols = new Symbols();
  const exprs = statement.fields.flatMap((field): Expr[] => [
    field.expr,
    ...(statement.target === undefined ? extraColumns(field.expr) : []),
  ]);
  const compiled = exprs.map((expr) => symbols.compile(expr));
  const names = columnNames(statement);
  const columns = compiled.map(({ kind }, at) => ({ name: names[at] as string, kind }));
  const scanners = await scannersOf(statement, symbols, options, run);
  const rows: Row[] = [];
  const values: Values = Array.from({ length: symbols.size }, () => null);
  let series: Point | undefined;
  for (;;) {
    const head = nextHead(scanners, options.isDescending);
    if (head === undefined) return { columns, rows };
    if (series === undefined || !isSameSeries(series, head)) values.fill(null);
    series = head;
    for (const scanner of scanners) scanner.take(head, values);
    // What is read as it stands has been counted there.
    if (symbols.calls.size > 0) run.reader.hold(1);
    const { name, tags, timeNs } = head;
    rows.push({ name, tags, timeNs, values: compiled.map((column) => shown(column.read(values))) });
    if (rows.length % TURN_ROWS === 0) await run.reader.passed(0);
  }
}

/** No number is shown as null. */
function shown(value: ReturnType<Compiled<Values>['read']>): ResultValue {
  return value instanceof RE2JS || (typeof value === 'number' && Number.isNaN(value)) ? null : value;
}

async function scannersOf(
  statement: SelectStatement,
  symbols: Symbols,
  options: Options,
  run: Run,
): Promise<Scanner[]> {
  // Their order decides between rows of one stamp.
  const beside = [...symbols.refs.values()].sort((a, b) => compareBytes(a.expr.name, b.expr.name));
  const scope: Options = { ...options, beside: beside.map(({ expr }) => expr) };
  const besideSlots = beside.map(({ slot }) => slot);
  const calls = [...symbols.calls.values()].filter(({ slot }) => slot.kind !== undefined);
  if (symbols.calls.size === 0) {
    if (besideSlots.every((slot) => slot.kind === undefined)) return [];
    const points = await readSources(undefined, statement.sources, scope, run);
    return [new Scanner(limitPoints(points, options.rows), [undefined, ...besideSlots], options)];
  }
  const isSelector = symbols.calls.size === 1 && calls.every(({ expr }) => SELECTORS.has(expr.name));
  const plain: Options = { ...scope, rows: { limit: 0, offset: 0 } };
  const streams = await computeCalls(
    calls.map(({ expr }) => expr),
    plain,
    { sources: statement.sources, run, isSelector, isWritten: statement.target !== undefined },
  );
  return streams.map(
    ({ points }: Stream, at) =>
      new Scanner(limitPoints(points, options.rows), [calls[at]?.slot, ...besideSlots], options),
  );
}

/** Equal names and equal functions are computed once. */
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
    let entry = known.get(key);
    if (entry === undefined) {
      entry = { expr, slot: { at: this.size++, kind: kindOfResult(expr) } };
      known.set(key, entry);
    }
    return entry.slot;
  }
}

/** The first of the next points, in order of the answer. */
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

/** Puts the points of one function, or of a statement without functions, into rows. */
class Scanner {
  readonly #points: readonly Point[];
  readonly #slots: readonly (Slot | undefined)[];
  readonly #fill: Options['fill'];
  #at = 0;

  /** The first slot is the value's, the others are of what stands beside. */
  constructor(points: readonly Point[], slots: readonly (Slot | undefined)[], options: Options) {
    this.#points = points;
    this.#slots = slots;
    this.#fill = options.fill;
  }

  get head(): Point | undefined {
    return this.#points[this.#at];
  }

  /** Takes the next point if it belongs to the row; else what fill() says stands in its place. */
  take(row: Point, values: Values): void {
    const point = this.head;
    const belongs = point !== undefined && point.timeNs === row.timeNs && isSameSeries(point, row);
    if (belongs) this.#at++;
    for (let index = 0; index < this.#slots.length; index++) {
      const slot = this.#slots[index];
      if (slot === undefined) continue;
      const value = !belongs ? null : index === 0 ? point.value : (point.beside[index - 1] ?? null);
      if (value !== null) values[slot.at] = value;
      // fill(previous) leaves what the row before had.
      else if (this.#fill !== 'previous') {
        values[slot.at] = typeof this.#fill === 'number' ? castTo(this.#fill, slot.kind) : null;
      }
    }
  }
}
