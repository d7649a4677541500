import { io } from '../../base/command/io.ts';
import { count, oneLine } from '../../base/command/output.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { IMPORT_FIELDS } from './form.ts';

/** How the user sets options: as command-line flags, as YAML keys, or in the console's form. */
type OptionStyle = 'flag' | 'key' | 'form';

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
  readonly optionStyle: OptionStyle;
  readonly #groups = new Map<string, Group>();

  constructor(file: string, optionStyle: OptionStyle = 'flag') {
    this.name = file === '-' ? 'standard input' : file;
    this.optionStyle = optionStyle;
  }

  warn(reason: string, line?: number, example?: string): void {
    const key = this.#groups.size < WARNINGS_MAX || this.#groups.has(reason) ? reason : 'further problems';
    const group: Group = this.#groups.getOrInsertComputed(key, () => ({ total: 0, lines: [], example }));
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

  /** An option as the user writes it: `--date-format dmy`, `dateFormat: dmy` or “Date order”. Several values are alternatives. */
  option(key: string, ...values: string[]): string {
    const field = this.optionStyle === 'form' ? IMPORT_FIELDS[key] : undefined;
    // A form lists a field's choices itself, and needs no placeholder such as NAME.
    if (field) return `“${field.label}”${field.choices || /^[A-Z/=]*$/.test(`${values}`) ? '' : ` (${values})`}`;
    const name =
      this.optionStyle === 'key' ? key : `--${key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    return values.map((value) => `${name}${this.optionStyle === 'key' ? ':' : ''} ${value}`).join(' or ') || name;
  }

  /** `fields` are the options that can resolve the error. */
  error(reason: string, line?: number, ...fields: string[]): LatticeError {
    return new LatticeError(
      'FILE_INVALID',
      `${this.name}${line === undefined ? '' : `, line ${line}`}: ${oneLine(reason, 600)}.`,
      { facts: { fields } },
    );
  }
}

export function printWarning(warning: string): void {
  io().stderr.write(`Warning: ${warning}\n`);
}
