import type { ByteReader, ByteWriter } from '../base/bytes/index.ts';
import type { Point } from '../protocol/index.ts';

/* Lossless encodings of one field's values. Each value takes at least one byte, and repetition is left to the compressor. */

export type Value = Point['fields'][string];
export const COLUMN_TYPES = ['number', 'bigint', 'string', 'boolean'] as const;
export type ColumnType = (typeof COLUMN_TYPES)[number];

/** Decimals are multiplied by the first scale that makes them exact integers: 21.5 is sent as 215. Scale 0 means 8-byte doubles. */
const SCALES = [1, 10, 100, 1e3, 1e4, 1e5, 1e6, 0];
/** The limit for a scaled value, chosen so that the difference between two values still fits in a varint. */
const INTEGER_MAX = 2 ** 50;

/** Zigzag encoding, as in Protocol Buffers. */
export function writeSigned(writer: ByteWriter, value: number): void {
  writer.varint(value < 0 ? -2 * value - 1 : 2 * value);
}

export function readSigned(reader: ByteReader): number {
  const value = reader.varint();
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

export function writeColumn(writer: ByteWriter, type: ColumnType, values: readonly Value[]): void {
  if (type === 'string') {
    for (const value of values) writer.text(value as string);
    return;
  }
  const numbers = values.map(Number);
  // Adding 0 turns -0 into 0, as decoding would.
  const isExact = (value: number, scale: number): boolean =>
    Math.abs(value * scale) < INTEGER_MAX && Object.is(Math.round(value * scale) / scale + 0, value);
  const scale = SCALES.find((each) => numbers.every((value) => isExact(value, each))) ?? 0;
  writer.byte(SCALES.indexOf(scale));
  for (const [at, value] of numbers.entries()) {
    if (scale > 0) writeSigned(writer, Math.round(value * scale) - Math.round((numbers[at - 1] ?? 0) * scale));
    else if (type !== 'bigint') writer.finite(value);
    else for (const shift of [32n, 0n]) writer.uint(4, Number(BigInt.asUintN(32, (values[at] as bigint) >> shift)));
  }
}

/** Returns a function that reads the column's next value. */
export function columnReader(reader: ByteReader, type: ColumnType): () => Value {
  if (type === 'string') return () => reader.text(Number.MAX_SAFE_INTEGER);
  const scale = reader.oneOf(SCALES);
  if (scale === 0) return () => (type === 'bigint' ? reader.bytes(8).readBigInt64BE() : reader.double());
  let sum = 0;
  return () => {
    sum += readSigned(reader);
    if (type === 'number') return sum / scale;
    return type === 'bigint' ? BigInt(sum) : sum !== 0;
  };
}
