import { asBuffer, ByteReader, ByteWriter } from '../base/bytes/index.ts';
import { LatticeError } from '../base/errors/index.ts';
import { MEASUREMENTS, type Point } from '../protocol/index.ts';
import {
  COLUMN_TYPES,
  type ColumnType,
  columnReader,
  readSigned,
  type Value,
  writeColumn,
  writeSigned,
} from './columns.ts';

/*
 * A columnar encoding of readings. Points with the same device and the same fields share a shape, and are decoded grouped by shape
 * rather than in their original order. Only the `device` tag is carried.
 *
 *     layout    for each shape: the device, and each field's name and type, or its constant text
 *     columns   each shape's count; the times in ms; each field's values; the sub-millisecond parts, unless `seq` gives them
 *
 * The layout rarely changes, so a sender can omit it once the receiver has it.
 */

/** The most that one batch may hold. */
export const BATCH_LIMITS = { pointsMax: 20_000, valuesMax: 200_000 } as const;

const NS_PER_MS = 1_000_000n;
const NAME_BYTES_MAX = 1_024;
const FIELD_KINDS = [...COLUMN_TYPES, 'constant'] as const;

type Field = [name: string, type: ColumnType | 'constant', text?: string];
type Shape = [device: string, fields: Field[]];

export interface Batch {
  layout: Uint8Array;
  columns: Uint8Array;
}

const invalid = (detail: string): Error => new LatticeError('READING_SCHEMA', `Invalid batch of readings. ${detail}`);
export const batchReader = (bytes: Uint8Array): ByteReader => new ByteReader(asBuffer(bytes), invalid);
const subMsOf = (value: unknown): bigint =>
  typeof value === 'bigint' ? ((value % NS_PER_MS) + NS_PER_MS) % NS_PER_MS : 0n;

export function encodePoints(points: readonly Point[]): Uint8Array {
  const { layout, columns } = encodeBatch(points);
  const writer = new ByteWriter();
  writer.sized(layout);
  writer.bytes(columns);
  return writer.copy();
}

/** Returns readings with the given `site` tag. Throws READING_SCHEMA, also beyond BATCH_LIMITS. Names and values are not validated. */
export function decodePoints(bytes: Uint8Array, site = ''): Point[] {
  const reader = batchReader(bytes);
  return decodeBatch({ layout: reader.sized(), columns: bytes.subarray(reader.at) }, site);
}

/** Encodes points. New shapes are appended to `known`, an earlier batch's layout, so a receiver that has it needs only the rest. */
export function encodeBatch(points: readonly Point[], known: Uint8Array = new Uint8Array()): Batch {
  const groups = new Map(readLayout(known).map((shape) => [JSON.stringify(shape), { shape, rows: [] as Point[] }]));
  const [layout, columns] = [new ByteWriter(), new ByteWriter()];
  layout.bytes(known);
  for (const { measurement, tags, fields, timeNs } of points) {
    const shape: Shape = [tags['device'] ?? '', Object.entries(fields).map(fieldOf)];
    const key = JSON.stringify(shape);
    if (!groups.has(key)) {
      groups.set(key, { shape, rows: [] });
      writeShape(layout, shape);
    }
    groups.get(key)?.rows.push({ measurement, tags, fields, timeNs });
  }
  for (const { rows } of groups.values()) columns.varint(rows.length);
  const used = [...groups.values()].filter(({ rows }) => rows.length > 0);
  const times: number[] = [];
  for (const { rows } of used) {
    for (const [at, { timeNs }] of rows.entries()) {
      const ms = Number((timeNs - subMsOf(timeNs)) / NS_PER_MS);
      writeSigned(columns, ms - expectedMs(times, at));
      times.push(ms);
    }
  }
  for (const { shape, rows } of used) {
    for (const [name, type] of shape[1]) {
      const values = rows.map(({ fields }) => fields[name] as Value);
      if (type !== 'constant') writeColumn(columns, type, values);
    }
  }
  for (const { fields, timeNs } of used.flatMap(({ rows }) => rows))
    columns.varint(Number(subMsOf(timeNs - subMsOf(fields['seq']))));
  return { layout: layout.copy(), columns: columns.copy() };
}

/** Like `decodePoints`, for a batch that is already split into its layout and its columns. */
export function decodeBatch({ layout, columns }: Batch, site: string): Point[] {
  const reader = batchReader(columns);
  const used = readLayout(layout)
    .map(([device, fields]) => ({ tags: { device, site }, fields, length: reader.varint() }))
    .filter(({ length }) => length > 0);
  const count = used.reduce((sum, { length }) => sum + length, 0);
  const values = used.reduce((sum, { length, fields }) => sum + length * fields.length, 0);
  if (count > BATCH_LIMITS.pointsMax || values > Math.min(BATCH_LIMITS.valuesMax, columns.length))
    throw invalid(`It declares ${count} readings with ${values} values.`);
  const times: number[] = [];
  for (const { length } of used)
    for (let at = 0; at < length; at++) times.push(expectedMs(times, at) + readSigned(reader));
  const points = used.flatMap(({ tags, fields, length }) => {
    const rows = Array.from(
      { length },
      (): Point => ({ measurement: MEASUREMENTS.reading, tags, fields: {}, timeNs: 0n }),
    );
    for (const [name, type, text = ''] of fields) {
      const next = type === 'constant' ? () => text : columnReader(reader, type);
      for (const row of rows) row.fields[name] = next();
    }
    return rows;
  });
  for (const [at, point] of points.entries())
    point.timeNs =
      BigInt(times[at] as number) * NS_PER_MS + subMsOf(BigInt(reader.varint()) + subMsOf(point.fields['seq']));
  reader.expectEnd();
  return points;
}

/**
 * Predicts the next timestamp by repeating the last interval in `times`, since most devices report at a steady rate. `at` is the point's
 * index among those with the same device and fields; the first two have no interval to repeat.
 */
function expectedMs(times: readonly number[], at: number): number {
  const lastMs = times.at(-1) ?? 0;
  return at < 2 ? lastMs : 2 * lastMs - (times.at(-2) as number);
}

function fieldOf([name, value]: [string, Value]): Field {
  const isConstant = (name === 'boot' || name === 'tq') && typeof value === 'string' && value.length <= 64;
  return isConstant ? [name, 'constant', value] : [name, typeof value as ColumnType];
}

function writeShape(writer: ByteWriter, [device, fields]: Shape): void {
  writer.text(device);
  writer.list(fields, (_, [name, type, text]) => {
    writer.text(name);
    writer.byte(FIELD_KINDS.indexOf(type));
    if (text !== undefined) writer.text(text);
  });
}

function readLayout(bytes: Uint8Array): Shape[] {
  const reader = batchReader(bytes);
  const readField = (): Field => {
    const [name, type] = [reader.text(NAME_BYTES_MAX), reader.oneOf(FIELD_KINDS)];
    return type === 'constant' ? [name, type, reader.text(NAME_BYTES_MAX)] : [name, type];
  };
  const shapes: Shape[] = [];
  while (reader.hasMore) {
    if (shapes.length >= 2 * BATCH_LIMITS.pointsMax) throw invalid('Its layout is too long.');
    shapes.push([reader.text(NAME_BYTES_MAX), reader.list(readField)]);
  }
  return shapes;
}
