import type { FileReport } from '../report.ts';

const SECTIONS_MAX = 100_000;
/** How many of the file's first timestamps are remembered, to detect that they occur again with different values. */
const REMEMBERED_MAX = 1_000;
/**
 * A file counts as a series of sorted tables only if every run of rows in time order is at least this long. Shorter runs occur by chance in
 * an unsorted file.
 */
const RUN_ROWS_MIN = 3;

type Range = [min: number, max: number];

/** Rows in time order. A section ends at a repeated header, or where time turns back. */
interface Section {
  line: number;
  hasHeader: boolean;
  rows: number;
  direction: number;
  times: Range;
  values: Range;
}

/** Detects tables of several sensors that follow each other in a file without a column that names them. */
export class Sections {
  readonly #isRepeatedHour: (time: number) => boolean;
  readonly #sections: Section[] = [];
  readonly #remembered = new Map<number, number>();
  readonly #revisits = { equal: 0, different: 0, line: 0 };
  #headerLine: number | undefined;
  #lastTime = 0;

  constructor(isRepeatedHour: (time: number) => boolean) {
    this.#isRepeatedHour = isRepeatedHour;
  }

  noteHeader(line: number): void {
    this.#headerLine ??= line;
  }

  survey(time: number, value: number, line: number): void {
    if (this.#sections.length > SECTIONS_MAX) return;
    let section = this.#sections.at(-1);
    const step = Math.sign(time - this.#lastTime);
    const hasHeader = this.#headerLine !== undefined;
    if (section === undefined || hasHeader || (step * section.direction < 0 && !this.#isRepeatedHour(time))) {
      section = {
        line: this.#headerLine ?? line,
        hasHeader,
        rows: 0,
        direction: 0,
        times: [time, time],
        values: [Infinity, -Infinity],
      };
      this.#sections.push(section);
    } else section.direction ||= step;
    section.rows++;
    widen(section.times, time);
    widen(section.values, value);
    this.#lastTime = time;
    this.#headerLine = undefined;
    if (step === 0 || Number.isNaN(value)) return;
    const earlier = this.#sections.length > 1 ? this.#remembered.get(time) : undefined;
    if (earlier === undefined && this.#remembered.size < REMEMBERED_MAX) this.#remembered.set(time, value);
    if (earlier === undefined || this.#isRepeatedHour(time)) return;
    this.#revisits[isRounded(earlier, value) || isRounded(value, earlier) ? 'equal' : 'different']++;
    this.#revisits.line ||= section.line;
  }

  /**
   * Throws FILE_INVALID if two sections of the file cover the same period with clearly different values, which suggests two sensors.
   * Similar values cause at most a warning, since they may be two downloads from one logger.
   */
  check(report: FileReport): void {
    const reason = 'a table for the same period starts here; if it is of another sensor, put each in its own file';
    const refusal = `${reason}, else set ${report.option('oneSeries')}`;
    const { equal, different, line } = this.#revisits;
    if (different > Math.max(1, equal, this.#remembered.size / 4)) throw report.error(refusal, line, 'oneSeries');
    const isSorted = this.#sections.every(({ rows }) => rows >= RUN_ROWS_MIN);
    for (const [at, { line, hasHeader, times, values }] of this.#sections.entries()) {
      const before = this.#sections[at - 1];
      if (before === undefined || !(hasHeader || isSorted) || gap(times, before.times) > 0) continue;
      // Ignore a small overlap between two sections: it suggests one logger whose clock was set back.
      if (!hasHeader && -gap(times, before.times) < Math.min(width(times), width(before.times)) / 4) continue;
      const tolerance = hasHeader ? 0 : Math.min(width(values), width(before.values));
      const distance = gap(values, before.values);
      if (Number.isFinite(distance) && distance > tolerance) throw report.error(refusal, line, 'oneSeries');
      report.warn(reason, line);
    }
  }
}

/** Whether `short` is `exact`, perhaps with fewer decimals, as after a spreadsheet saved it. */
function isRounded(short: number, exact: number): boolean {
  const decimals = Math.max(1, String(short).split('.')[1]?.length ?? 0);
  return Math.abs(short - exact) <= 0.501 * 10 ** -decimals;
}

function width([min, max]: Range): number {
  return max - min;
}

function widen(range: Range, value: number): void {
  if (value < range[0]) range[0] = value;
  if (value > range[1]) range[1] = value;
}

/** Positive if the ranges do not overlap. */
function gap(a: Range, b: Range): number {
  return Math.max(a[0] - b[1], b[0] - a[1]);
}
