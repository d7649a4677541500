import type { Field, Measurement, ScanRow, Series } from '../../engine/index.ts';
import type { RefExpr } from '../ast.ts';
import { castTo, isNumericKind, type Kind } from '../operators.ts';
import type { ResultValue } from '../result.ts';

/** Reads one measurement's fields from rows, and records which fields the scan must fetch. */
export class FieldReader {
  readonly fields: Field[] = [];
  readonly #columns = new Map<Field, number>();
  readonly #measurement: Measurement;

  constructor(measurement: Measurement) {
    this.#measurement = measurement;
  }

  /** Whether the name is a field of this measurement that is readable as the requested type. */
  has(ref: RefExpr): boolean {
    return this.#fieldOf(ref) !== undefined;
  }

  kindOf(ref: RefExpr): Kind {
    return ref.cast === undefined || ref.cast === 'field' || ref.cast === 'tag' ? this.#fieldOf(ref)?.type : ref.cast;
  }

  /** A field's column index; row[0] is the timestamp. */
  columnOf(ref: RefExpr): number | undefined {
    const field = this.#fieldOf(ref);
    if (field === undefined) return undefined;
    return this.#columns.getOrInsertComputed(field, () => this.fields.push(field));
  }

  reader(ref: RefExpr): ((row: ScanRow) => ResultValue) | undefined {
    const column = this.columnOf(ref);
    if (column === undefined) return undefined;
    const kind = this.kindOf(ref);
    if (this.#fieldOf(ref)?.type === kind) return (row) => row[column] as ResultValue;
    return (row) => castTo(row[column] as ResultValue, kind);
  }

  /** Returns a reader for the other fields and tags that are selected along with a point's value. */
  besideReader(refs: readonly RefExpr[], series: Series): (row: ScanRow) => ResultValue[] {
    const readers = refs.map((ref) => {
      const read = ref.cast === 'tag' ? undefined : this.reader(ref);
      if (read !== undefined) return read;
      const value = ref.cast === undefined || ref.cast === 'tag' ? series.tags.get(ref.name) : undefined;
      return (): ResultValue => value || null;
    });
    return (row) => readers.map((read) => read(row));
  }

  #fieldOf({ name, cast }: RefExpr): Field | undefined {
    if (cast === 'tag') return undefined;
    const field = this.#measurement.fields.get(name);
    if (field === undefined || cast === undefined || cast === 'field' || cast === field.type) return field;
    return isNumericKind(cast) && isNumericKind(field.type) ? field : undefined;
  }
}
