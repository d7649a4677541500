import type { FileOptions } from './options.ts';
import type { FileReport } from './report.ts';

export interface ColumnChoice {
  name: string | undefined;
  unit: string | undefined;
  isDropped: boolean;
}

/** The options `rename`, `unit` and `drop`, by column. Names match in any case. */
export class ColumnChoices {
  readonly #report: FileReport;
  readonly #given: { option: 'rename' | 'unit' | 'drop'; column: string; value: string; isUsed?: true }[] = [];

  /** Throws FILE_INVALID if an option is malformed. */
  constructor(options: FileOptions, report: FileReport) {
    this.#report = report;
    for (const option of ['rename', 'unit', 'drop'] as const) {
      for (const text of options[option] ?? []) {
        const at = option === 'drop' ? text.length : text.lastIndexOf('=');
        const value = text.slice(at + 1).trim();
        if (option !== 'drop' && (at < 1 || value === ''))
          throw report.error(
            `${report.option(option, text)} needs the form COLUMN=${option === 'unit' ? 'UNIT' : 'NAME'}`,
            undefined,
            option,
          );
        this.#given.push({ option, column: text.slice(0, at), value });
      }
    }
  }

  of(column: string): ColumnChoice {
    const given = this.#given.filter((each) => comparable(each.column) === comparable(column));
    for (const each of given) each.isUsed = true;
    const last = (option: string): string | undefined => given.findLast((each) => each.option === option)?.value;
    return { name: last('rename'), unit: last('unit'), isDropped: last('drop') !== undefined };
  }

  /** Whether the user dropped the column. Asking about a kept column does not mark its options as used for checkUsed. */
  isDropped(column: string): boolean {
    const isNamed = this.#given.some(
      (each) => each.option === 'drop' && comparable(each.column) === comparable(column),
    );
    return isNamed && this.of(column).isDropped;
  }

  /** Throws FILE_INVALID if a `rename`, `unit` or `drop` option matched none of the columns that were looked up. */
  checkUsed(available: readonly string[]): void {
    const unused = this.#given.find(({ isUsed }) => !isUsed);
    if (unused === undefined) return;
    const option = this.#report.option(unused.option, `"${unused.column}"`);
    throw this.#report.error(
      `${option} names no column of values; available: ${available.join(', ')}`,
      undefined,
      unused.option,
    );
  }
}

function comparable(name: string): string {
  return name.normalize('NFKC').replace(/\s/g, '').toLowerCase();
}
