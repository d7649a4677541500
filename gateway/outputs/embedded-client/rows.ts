import {
  type LocalStore,
  ROW_HEAD,
  type RowDeclaration,
  type RowField,
  type RowWrite,
} from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS, TIME_QUALITIES, textField } from '../../../core/protocol/index.ts';
import { Column, Layout, NONE, type ReadingBatch, Shape } from '../../series/index.ts';
import { TS_MS_MAX } from '../line-protocol/index.ts';

const NS_PER_MS = 1_000_000;
/** Bit flags for a reading's optional `seq` and `boot` fields. Each shape has `count` row ids, one for each combination. */
const VARIANT = { seq: 1, boot: 2, count: 4 } as const;
/** The most metadata fields that a reading adds to its metrics: `seq`, `boot` and `tq` (time quality). */
const OWN_FIELDS_MAX = 3;
const PLAIN_TAG = /^[\w.-]+$/;
const PLAIN_FIELD = /^[^\\\r\n]+$/;

/**
 * Caches the first row id of each shape (a reading's field list), or NONE if a name needs line protocol's escaping and
 * validation. A row id identifies a field layout in binary writes.
 */
const FIRST_ID = new Column<Shape, number>(Shape);
/** Caches a layout's field declarations as JSON, one for each combination of the optional `seq` and `boot` fields (see `VARIANT`). */
const FIELDS = new Column<Layout, string[]>(Layout);
/** For each row id, the store to which its field layout has been declared. */
const declaredTo: (LocalStore | undefined)[] = [];
/** Row ids of garbage-collected shapes. Reusing them limits the store's declarations to the peak number of shapes. */
const freeIds: number[] = [];
const collected = new FinalizationRegistry<number>((id) => {
  declaredTo.fill(undefined, id, id + VARIANT.count);
  freeIds.push(id);
});

export type Rows = Pick<RowWrite, 'declarations' | 'numbers' | 'strings'>;

/**
 * Encodes the readings `indexes[from]` to `indexes[to - 1]` as binary rows, which the caller must send to `store` at once.
 * Undefined if one has a timestamp, name or value that line protocol treats specially.
 */
export function rowsOf(
  store: LocalStore,
  batch: ReadingBatch,
  indexes: ArrayLike<number>,
  from: number,
  to: number,
): Rows | undefined {
  const { shapes, tsMs, seq, boot, tieBreak, timeQuality, valueAt, values } = batch;
  let length = 0;
  for (let at = from; at < to; at++)
    length += ROW_HEAD + OWN_FIELDS_MAX + (shapes[indexes[at] as number] as Shape).kinds.length;
  const numbers = new Float64Array(length);
  const strings: string[] = [...TIME_QUALITIES];
  const declarations: RowDeclaration[] = [];
  let isPlain = true;
  let end = 0;
  for (let at = from; at < to && isPlain; at++) {
    const index = indexes[at] as number;
    const shape = shapes[index] as Shape;
    const first = FIRST_ID.get(shape) ?? FIRST_ID.set(shape, firstIdOf(shape));
    const ms = tsMs[index] as number;
    isPlain = first !== NONE && ms > 0 && ms < TS_MS_MAX && Number.isInteger(ms);
    if (!isPlain) break;
    const sequence = seq[index] as number;
    const variant = (sequence === NONE ? 0 : VARIANT.seq) | (boot[index] === NONE ? 0 : VARIANT.boot);
    if (declaredTo[first + variant] !== store) {
      declaredTo[first + variant] = store;
      declarations.push(declarationOf(shape, first, variant));
    }
    numbers[end++] = first + variant;
    numbers[end++] = ms;
    numbers[end++] = (tieBreak[index] === NONE ? Math.max(0, sequence) : (tieBreak[index] as number)) % NS_PER_MS;
    const { kinds } = shape;
    for (let field = 0, source = valueAt[index] as number; field < kinds.length; field++) {
      const value = values[source + field] as number;
      isPlain &&= Number.isFinite(value);
      numbers[end++] = kinds[field] === 'string' ? strings.push(batch.strings[value] as string) - 1 : value;
    }
    if (variant & VARIANT.seq) numbers[end++] = sequence;
    if (variant & VARIANT.boot) numbers[end++] = strings.push(batch.strings[boot[index] as number] as string) - 1;
    numbers[end++] = timeQuality[index] as number;
  }
  if (isPlain) return { declarations, numbers: numbers.subarray(0, end), strings };
  for (const { id } of declarations) declaredTo[id] = undefined;
  return undefined;
}

function firstIdOf(shape: Shape): number {
  const { device, series } = shape;
  if (!PLAIN_TAG.test(device.site) || !PLAIN_TAG.test(device.device)) return NONE;
  if (!series.every(({ name }) => PLAIN_FIELD.test(name))) return NONE;
  const id = freeIds.pop() ?? declaredTo.push(...new Array<undefined>(VARIANT.count)) - VARIANT.count;
  collected.register(shape, id);
  return id;
}

/** Declares a row id's series key and fields to the store. They must match the layout of `ReadingPoint`. */
function declarationOf({ device, layout }: Shape, first: number, variant: number): RowDeclaration {
  const fields = FIELDS.get(layout) ?? FIELDS.set<string[]>(layout, []);
  fields[variant] ??= fieldsOf(layout, variant);
  const measurement = device.isProbe ? MEASUREMENTS.probe : MEASUREMENTS.reading;
  const key = `${measurement},device=${device.device},site=${device.site}`;
  return { id: first + variant, key, fields: fields[variant] };
}

function fieldsOf({ series, kinds }: Layout, variant: number): string {
  const fields = series.map(
    ({ name }, at): RowField => (kinds[at] === 'string' ? [textField(name), 'string'] : [name, 'float']),
  );
  if (variant & VARIANT.seq) fields.push(['seq', 'integer']);
  if (variant & VARIANT.boot) fields.push(['boot', 'string']);
  fields.push(['tq', 'string']);
  return JSON.stringify(fields);
}
