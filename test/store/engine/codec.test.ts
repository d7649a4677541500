import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { Chunk, writeChunk } from '../../../store/engine/codec/chunk.ts';
import { readColumn, writeColumn } from '../../../store/engine/codec/column.ts';
import { readNumbers, writeNumbers } from '../../../store/engine/codec/numbers.ts';
import { packIntegers, unpackIntegers } from '../../../store/engine/codec/packed-integers.ts';
import { SectionReader, SectionWriter } from '../../../store/engine/codec/words.ts';

type Write = (into: SectionWriter, values: Float64Array, count: number) => void;
type Read = (from: SectionReader, into: Float64Array, count: number) => void;

/** Round-trips the values, and returns them with the encoded size. */
function thereAndBack(write: Write, read: Read, values: readonly number[]): { values: number[]; bytes: number } {
  const writer = new SectionWriter();
  write(writer, Float64Array.from(values), values.length);
  const back = new Float64Array(values.length);
  read(new SectionReader(new Uint8Array(writer.bytes)), back, values.length);
  return { values: [...back], bytes: writer.length };
}

/** A mix of small and large values, so that blocks differ in bit width. */
const whole = fc.oneof(
  fc.integer({ min: -100, max: 100 }),
  fc.integer(),
  fc.integer({ min: -(2 ** 51), max: 2 ** 51 }),
);
const finite = fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => (value === 0 ? 0 : value));
const decimal = fc.tuple(fc.integer(), fc.integer({ min: 0, max: 9 })).map(([value, digits]) => value / 10 ** digits);

test('a full chunk of incompressible data round-trips, however large it is', () => {
  const random = seededRandom('chunk');
  const rows = 8_192;
  const column = () => ({ values: Float64Array.from({ length: rows }, () => random.next()) });
  const texts = Array.from({ length: rows }, () => `${random.next()} ${random.next()}`);
  const columns = [column(), column(), undefined, { values: Float64Array.from(texts.keys()), texts }, column()];
  const timesNs = Float64Array.from({ length: rows }, (_, at) => at * 1_000_000 + random.below(1_000_000));
  const writer = new SectionWriter();
  // The second write reuses the buffer that the first one grew.
  for (let time = 0; time < 2; time++) {
    writer.reset();
    writeChunk(writer, { rows, series: [3, 9], counts: [8_000, 192], timesNs, columns });
    const chunk = new Chunk(0, new Uint8Array(writer.bytes));
    expect(chunk.timesNs).toEqual(timesNs);
    for (const [place, written] of columns.entries()) {
      expect(chunk.column(place)?.values).toEqual(written?.values);
      expect(chunk.column(place)?.texts).toEqual(written && 'texts' in written ? written.texts : undefined);
    }
  }
  expect(writer.length).toBeGreaterThan(200_000);
});

test('a column with stretches of missing values round-trips', async () => {
  const stretch = fc.tuple(fc.integer({ min: 1, max: 400 }), fc.boolean());
  await fc.assert(
    fc.property(fc.array(stretch, { minLength: 1 }), (stretches) => {
      const present = stretches.flatMap(([length, isThere]) => Array.from({ length }, () => isThere));
      const values = present.map((isThere, row) => (isThere ? row : Number.NaN));
      const write: Write = (into, all, rows) => writeColumn(into, { values: all }, rows);
      const read: Read = (from, into, rows) => into.set(readColumn(from, rows).values);
      expect(thereAndBack(write, read, values).values).toEqual(values);
    }),
  );
});

describe('compressed numbers', () => {
  test('integers round-trip', async () => {
    await fc.assert(
      fc.property(fc.array(whole, { minLength: 1, maxLength: 700 }), (values) => {
        expect(thereAndBack(packIntegers, unpackIntegers, values).values).toEqual(values);
      }),
    );
  });

  test('all others round-trip too, decimal or not', async () => {
    const some = fc.oneof(
      fc.array(decimal, { minLength: 1, maxLength: 700 }),
      fc.array(finite, { minLength: 1, maxLength: 700 }),
      fc.array(fc.oneof(decimal, finite, whole), { minLength: 1, maxLength: 700 }),
    );
    await fc.assert(
      fc.property(some, (values) => {
        expect(thereAndBack(writeNumbers, readNumbers, values).values).toEqual(values);
      }),
    );
  });

  test('sums of decimals round-trip, and take under two bytes', () => {
    const random = seededRandom('sums');
    for (const middle of [0, -180, 2_300, 60_000_000]) {
      const term = () => (middle + random.below(11) - 5) / 10;
      const sums = Array.from({ length: 2_048 }, () => term() + term() + term());
      const { values, bytes } = thereAndBack(writeNumbers, readNumbers, sums);
      expect(values).toEqual(sums);
      expect(bytes).toBeLessThan(2 * sums.length);
    }
  });

  test('a sensor value takes a byte, and a counter a bit', () => {
    const temperatures = Array.from({ length: 8_192 }, (_, at) => Math.round(2_150 + 100 * Math.sin(at / 50)) / 100);
    expect(thereAndBack(writeNumbers, readNumbers, temperatures).bytes).toBeLessThan(8_192);
    const counter = Array.from({ length: 8_192 }, (_, at) => 1_000_000 + at * 5);
    expect(thereAndBack(writeNumbers, readNumbers, counter).bytes).toBeLessThan(1_024);
  });
});
