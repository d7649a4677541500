import {
  type Converter,
  converterOf,
  type MetricValue,
  metricOf,
  parseValue,
  standardUnit,
} from '../../../protocol/index.ts';
import type { ColumnChoice } from '../column-choices.ts';
import type { DecimalMark } from '../options.ts';
import { type Quantity, quantityOf, recognize } from '../quantities.ts';
import type { FileReport } from '../report.ts';
import { isMeterUnit } from '../units.ts';
import { splitUnit } from './headings.ts';
import { isListLike, type NumberCell, parseFormatted, parsePlain, provenMark, rescale } from './numbers.ts';

/** Digits that are an identifier rather than a number: with leading zeros, or longer than a double holds. */
const IDENTIFIER = /^(?:0\d{2,}|\d{16,})$/;
const PLACEHOLDER = /^(?:-999+|999+[.,]9+)(?:[.,][09]+)?$/;
/** Words for true (the first group) and false, as spreadsheets and people write them. */
const BOOLEAN = /^(?:(yes|wahr|vrai|verdadero)|no|falsch|faux|falso)$/i;
/** The texts that displays and loggers write for a missing value. */
const NO_VALUE = /^(?:-+[.,:]-+|[*–—]+|n\.? ?[acv]\.?|k\. ?a\.|no ?data|missing)(?: ?[°%].*)?$/i;
/** Metrics that cannot be -999, so that such a value means "unavailable". */
const BOUNDED = /(?:temperature|dew_point|humidity|moisture|co2|rain|wind_\w+)$/;
/** A meter's unit anywhere in a heading, as in `Consumo_kWh`, unless the heading is that of a price or another ratio. */
const METER_UNIT =
  /^(?!.*(?:pri[cjxs]|pre[ic]|[ck]ost|rate\b|[€£$]|(?<![a-z])(?:per|pro|eur|usd|gbp|ct|cents?|p)(?![a-z]))).*?(?<![a-z]|\/ ?)([km]?wh|m³|(?:m3|kw)(?=[)\]])|(?<=(?:gas|water)_)m3)(?![a-z]| ?\/)/i;
/** Endings that read as a unit, but mostly are none, as in `Water in` and `Level min`. */
const NO_UNIT = /(?<! in) (?:in|mins?|days?|hours?|b)$|(?: per| pro| \/) \S+$/;
/** Units in which a sensor's readings stay below 1,000. */
const SMALL_UNIT = /^(?:V|°[CF]|%|%RH|bar)$/;
const UNITS_MAX = 16;

interface Settings {
  decimal: DecimalMark | undefined;
  /** Whether the file's writer never groups thousands, so that `12,125` has a decimal comma. */
  isUngrouped: boolean;
  /** Whether the file's style is that of a locale in which `12.345` is a whole number. */
  mayGroupByPoint: boolean;
  keepsName: boolean;
  /** Whether the heading's last letter tells the column from its neighbours. */
  isLettered: boolean;
}

/**
 * Reads one metric in two passes: `survey` inspects every cell, `settle` chooses the type, decimal mark and unit, then `read`
 * converts every cell.
 */
export class ValueColumn {
  readonly label: string;
  /** The decimal marks (point, comma) that occur unambiguously in this column. */
  readonly marks = new Set<DecimalMark>();
  /** Set if the column is a known quantity in a convertible unit. */
  quantity: Quantity | undefined;
  /** Whether the heading is exactly the metric's name, rather than a synonym. */
  isExact = false;
  readonly choice: ColumnChoice;
  type: 'number' | 'text' | 'empty' = 'empty';
  readonly #report: FileReport;
  #headingUnit: string;
  readonly #converters = new Map<string, Converter | undefined>();
  readonly #units = new Set<string>();
  readonly #counts = { numbers: 0, booleans: 0, texts: 0, identifiers: 0, lists: 0, grouped: 0, unclear: 0 };
  #lastGrouped = '';
  #hasLists = false;
  #ambiguous: { line: number; cell: string } | undefined;
  #hasHundreds = false;
  #mark: DecimalMark = 'point';
  #unit = '';
  #isWord = false;

  constructor(label: string, heading: string, choice: ColumnChoice, report: FileReport) {
    this.label = label;
    this.choice = choice;
    this.#headingUnit = splitUnit(label).unit || splitUnit(heading).unit;
    this.#report = report;
  }

  /** Records a cell in the first pass. `unit` comes from the file's row or column of units. */
  survey(cell: string, unit: string, line: number): void {
    const value = parseCell(cell);
    if (value === null) return;
    if (typeof value !== 'object') {
      this.#counts[typeof value === 'string' ? 'texts' : 'booleans']++;
      return;
    }
    this.#counts.numbers++;
    if ((cell.startsWith('0') || cell.length > 15) && IDENTIFIER.test(cell)) this.#counts.identifiers++;
    if (this.#units.size < UNITS_MAX) this.#units.add(value.unit || unit || this.#headingUnit);
    let isList = isListLike(cell);
    // A total rises in its last group. So may a colour, but not beyond 255.
    const isRise = isList && cell > this.#lastGrouped && cell.slice(0, -3) === this.#lastGrouped.slice(0, -3);
    if (isList === 'unclear' && isRise && Number(cell.slice(-3)) > 255) isList = false;
    if (isList !== undefined) {
      this.#counts[isList === 'unclear' ? isList : isList ? 'lists' : 'grouped']++;
      this.#lastGrouped = cell;
    }
    if (isList) return;
    const mark = provenMark(value);
    if (mark !== undefined) this.marks.add(mark);
    else if (value.point !== value.comma) this.#ambiguous ??= { line, cell };
    else this.#hasHundreds ||= value.point >= 100;
  }

  /** Chooses the column's type, unit and decimal mark. Throws FILE_INVALID if the mark is ambiguous. */
  settle(fileMarks: ReadonlySet<DecimalMark>, settings: Settings): void {
    const { decimal, keepsName, isLettered } = settings;
    const units = [...this.#units].filter(Boolean).sort((a, b) => a.length - b.length);
    const quantity = this.#quantityIn(
      this.choice.unit === undefined ? units : [this.choice.unit],
      keepsName || isLettered,
    );
    const isKnown = quantity !== undefined;
    const { numbers, booleans, texts, identifiers, lists, grouped, unclear } = this.#counts;
    if (numbers + booleans + texts === 0) return;
    // Some large numbers look like lists by chance, but not most of a column's.
    const isNumeric =
      isKnown || units.length > 0 || this.choice.unit || METER_UNIT.test(this.label) || this.marks.size > 0;
    this.#hasLists = decimal === undefined && (lists > 3 * (grouped + unclear) || !isNumeric);
    const listed = this.#hasLists ? lists + unclear : 0;
    const advice = `if they are numbers with grouped thousands, set ${this.#report.option('decimal', 'point or comma')}`;
    if (listed > 0) this.#report.warn(`"${this.label}" has lists; ${advice}`);
    const isText = numbers === 0 ? texts > 0 : !isKnown && (identifiers > 0 || texts + listed > numbers - listed);
    this.type = isText ? 'text' : 'number';
    if (isText) return;
    this.quantity = quantity;
    if (
      this.choice.unit !== undefined &&
      !isKnown &&
      !isMeterUnit(standardUnit(this.choice.unit).replace(/W$/, 'Wh'))
    ) {
      const option = this.#report.option('rename', `"${this.label}=NAME"`);
      throw this.#report.error(
        `"${this.label}" is no known quantity in ${this.choice.unit}; name one with ${option}`,
        undefined,
        'rename',
      );
    }
    if (units.length === 0) this.#headingUnit ||= quantity?.unit ?? '';
    // Detect Grafana's "short" format, in which K, Mil and Bil are multipliers rather than units: 950, then 1.2 K.
    const isShort = units.every((unit) => /^(K|Mil|Bil)$/.test(unit)) && this.#units.size > 1;
    this.#unit = this.#headingUnit || (isShort ? '' : (units[0] ?? ''));
    if (!isKnown) this.#unit = this.choice.unit ?? (this.#unit || (METER_UNIT.exec(this.label)?.[1] ?? ''));
    if (!isKnown && units.length > 1 && !isShort)
      this.#report.warn(`"${this.label}" has several units, and was read in ${this.#unit}`);
    this.#isWord = this.#unit === this.#headingUnit && (isLettered || NO_UNIT.test(this.label));
    this.#mark = decimal ?? this.#settledMark(fileMarks, settings);
  }

  /** The column's unit in the file; empty if unknown. */
  get unit(): string {
    return this.quantity?.unit || (this.#isWord ? '' : this.#unit);
  }

  /** The unit of the values that `read` returns. */
  get storedUnit(): string {
    return metricOf(this.quantity?.metric ?? '')?.symbol ?? standardUnit(this.unit).replace(/^(m|ft)3$/, '$1³');
  }

  /** Undefined, with a warning, if the cell has no usable value. */
  read(cell: string, unit: string, line: number): MetricValue | undefined {
    if (this.type === 'text') return cell.normalize();
    const report = this.#report;
    const value = parseCell(cell);
    if (value === null) return void report.warn(`"${this.label}" is unavailable`, line, cell);
    if (typeof value === 'string' || (this.#hasLists && isListLike(cell)))
      return void report.skip(`a value of "${this.label}" that is not a number`, line, cell);
    if (typeof value === 'boolean') return Number(value);
    const metric = this.quantity?.metric ?? '';
    if (cell.includes('999') && PLACEHOLDER.test(cell) && (cell.startsWith('-') || !metric.includes('pressure'))) {
      if (cell.startsWith('-') && BOUNDED.test(metric))
        return void report.warn(`"${this.label}" is unavailable`, line, cell);
      report.warn(`"${this.label}" has ${cell}; if that means no value, set ${report.option('missing', cell)}`, line);
    }
    const converted = this.#convert(
      value[provenMark(value) ?? this.#mark],
      this.choice.unit ?? (value.unit || unit || this.#headingUnit),
    );
    return Number.isFinite(converted)
      ? converted
      : void report.skip(`a value of "${this.label}" in another unit`, line, cell);
  }

  #convert(value: number, unit: string): number | undefined {
    if (unit === '') return value;
    if (this.quantity === undefined) return rescale(value, unit, this.#unit);
    const convert = this.#converters.get(unit) ?? converterOf(this.quantity.metric, standardUnit(unit));
    if (this.#converters.size < UNITS_MAX) this.#converters.set(unit, convert);
    return convert?.(value);
  }

  #quantityIn(stated: readonly string[], keepsName: boolean): Quantity | undefined {
    const { label, choice } = this;
    const named = (metric: string, units: readonly string[]): Quantity | undefined => {
      const unit = units.length === 0 ? '' : units.map(standardUnit).find((each) => converterOf(metric, each));
      return unit === undefined || metricOf(metric) === undefined ? undefined : { metric, unit, sensor: '' };
    };
    const exact = named(splitUnit(label).quantity.toLowerCase().replace(/[ -]/g, '_'), stated);
    this.isExact = exact !== undefined;
    const isChosen = (choice.name ?? choice.unit) !== undefined;
    const found =
      exact ??
      (isChosen
        ? recognize(label, stated[0])
        : keepsName || metricOf(label)
          ? undefined
          : quantityOf(label, stated[0]));
    if (choice.name === undefined || metricOf(choice.name) === undefined) return found;
    const units = stated.length > 0 || !found?.unit ? stated : [found.unit];
    const renamed = named(choice.name, units);
    if (renamed !== undefined) return renamed;
    throw this.#report.error(`"${label}" is in ${units[0]}, which is no unit of ${choice.name}`);
  }

  #settledMark(fileMarks: ReadonlySet<DecimalMark>, { isUngrouped, mayGroupByPoint }: Settings): DecimalMark {
    if (this.#ambiguous === undefined) return 'point';
    const { cell, line } = this.#ambiguous;
    if (isUngrouped && this.marks.size !== 1) return cell.includes(',') ? 'comma' : 'point';
    const [mark, other] = this.marks.size > 0 ? this.marks : fileMarks;
    // Beside whole numbers such as 750, 1.250 may well be 1250.
    const mayGroup = (mayGroupByPoint || this.#hasHundreds) && !SMALL_UNIT.test(this.storedUnit);
    if (mark === undefined && !cell.includes(',') && !mayGroup) return 'point';
    if (mark !== undefined && other === undefined) return mark;
    const choice = this.#report.option('decimal', 'point', 'comma');
    throw this.#report.error(`the number "${cell}" of "${this.label}" is ambiguous; set ${choice}`, line, 'decimal');
  }
}

/** Parses a cell as a number, a boolean or text. Returns null for a missing value. */
export function parseCell(cell: string): NumberCell | boolean | string | null {
  const number = parsePlain(cell) ?? parseFormatted(/^0x[\da-f]{1,8}$/i.test(cell) ? String(Number(cell)) : cell);
  if (number !== undefined) return number;
  if (NO_VALUE.test(cell)) return null;
  const flag = BOOLEAN.exec(cell);
  if (flag !== null) return flag[1] !== undefined;
  const value = parseValue(cell);
  return typeof value === 'number' ? { point: value, comma: value, unit: '' } : value;
}
