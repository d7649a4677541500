import { io } from '../command/io.ts';
import { count, oneLine } from '../command/output.ts';
import { LatticeError } from '../errors/index.ts';

const LINES_SHOWN = 10;
const WARNINGS_MAX = 2_000;

interface Group {
  total: number;
  lines: number[];
  lastLine?: number;
  example: string | undefined;
}

/** Collects everything that was skipped or assumed while reading one file, grouped by reason. */
export class FileReport {
  readonly name: string;
  /** Rows, lines and cells whose data was not used. */
  skipped = 0;
  /** The field that each column is stored in. `unit` is the column's unit in the file. */
  readonly mapping: { from: string; to: string; unit?: string }[] = [];
  readonly #optionStyle: 'flag' | 'key';
  readonly #groups = new Map<string, Group>();

  /** `optionStyle`: whether the user sets options as command-line flags or as YAML keys. */
  constructor(file: string, optionStyle: 'flag' | 'key' = 'flag') {
    this.name = file === '-' ? 'standard input' : file;
    this.#optionStyle = optionStyle;
  }

  warn(reason: string, line?: number, example?: string): void {
    const key = this.#groups.size < WARNINGS_MAX || this.#groups.has(reason) ? reason : 'further problems';
    const group: Group = this.#groups.get(key) ?? { total: 0, lines: [], example };
    this.#groups.set(key, group);
    if (line === undefined || line === group.lastLine) return;
    group.lastLine = line;
    if (group.total++ < LINES_SHOWN) group.lines.push(line);
  }

  skip(what: string, line: number, example?: string): void {
    this.skipped++;
    this.warn(`skipped ${what}`, line, example);
  }

  get warnings(): string[] {
    return [...this.#groups].map(([reason, { total, lines, example }]) => {
      const more = total > lines.length ? ` … (${count(total)} lines)` : '';
      const where = total === 0 ? '' : `, ${total === 1 ? 'line' : 'lines'} ${lines.join(', ')}${more}`;
      return `${this.name}${where}: ${oneLine(reason, 400)}${example ? ` (${oneLine(example.trim(), 80)})` : ''}`;
    });
  }

  /** An option as the user writes it: `--date-format dmy` or `dateFormat: dmy`. */
  option(key: string, value: string): string {
    if (this.#optionStyle === 'key') return `${key}: ${value}`;
    return `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)} ${value}`;
  }

  error(reason: string, line?: number): LatticeError {
    return new LatticeError(
      'FILE_INVALID',
      `${this.name}${line === undefined ? '' : `, line ${line}`}: ${oneLine(reason, 600)}.`,
    );
  }
}

export function printWarning(warning: string): void {
  io().stderr.write(`Warning: ${warning}\n`);
}
