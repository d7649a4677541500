import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { encodePoint } from '../../../core/inputs/line-protocol/encode.ts';
import { type ParsedLine, parseLines, parseSeriesKey } from '../../../core/inputs/line-protocol/index.ts';
import { type Point, ReadingPoint, type StampedReading, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { LineWriter } from '../../../gateway/outputs/line-protocol/index.ts';
import { batchOf } from '../../gateway/series/batch-of.ts';
import { cases } from '../../support/tier.ts';

function parse(bytes: Buffer): { lines: ParsedLine[]; faults: string[] } {
  const lines: ParsedLine[] = [];
  const faults: string[] = [];
  parseLines(bytes, {
    line(line) {
      lines.push({ ...line, names: [...line.names], types: [...line.types], values: [...line.values] });
      return undefined;
    },
    malformed: (message) => faults.push(message),
  });
  return { lines, faults };
}

const name = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 12 }).filter((text) => !/[\n\r]|\\$/.test(text));
const measurement = name.filter((text) => !/^[\s\0#]/.test(text));
const value = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => (Object.is(number, -0) ? 0 : number)),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.boolean(),
  fc.string({ unit: 'grapheme', maxLength: 20 }),
);
const point: fc.Arbitrary<Point> = fc.record({
  measurement,
  tags: fc.dictionary(name, name, { maxKeys: 4 }),
  fields: fc.dictionary(name, value, { minKeys: 1, maxKeys: 4 }),
  timeNs: fc.bigInt({ min: -(2n ** 63n) + 2n, max: 2n ** 63n - 2n }),
});

describe('line protocol', () => {
  test("the parser reads the encoder's output", async () => {
    await fc.assert(
      fc.property(fc.array(point, { minLength: 1, maxLength: 5 }), (points) => {
        const text = points.map(encodePoint).join('\n');
        const { lines, faults } = parse(Buffer.from(text));
        expect(faults).toEqual([]);
        const parsed = lines.map((line) => {
          const key = parseSeriesKey(line.key);
          if (typeof key === 'string') throw new Error(key);
          const values = line.values.map((one, at) => (line.types[at] === 'integer' ? BigInt(one as number) : one));
          return {
            measurement: key.measurement,
            tags: Object.fromEntries(key.tags),
            fields: Object.fromEntries(line.names.map((field, at) => [field, values[at]])),
            timeNs: line.stamp,
          };
        });
        expect(parsed).toEqual(points);
      }),
      { numRuns: cases(500) },
    );
  });

  test('a reading encodes to the same line as an equivalent point', async () => {
    const text = fc.oneof(fc.stringMatching(/^[A-Za-z0-9_.-]{1,12}$/), name);
    const metric = fc.oneof(fc.double({ noNaN: true }), fc.integer(), fc.boolean(), fc.string({ maxLength: 5 }));
    const reading: fc.Arbitrary<StampedReading> = fc.record({
      site: text,
      device: fc.oneof(text, fc.constant('lattice-doctor-1')),
      boot: fc.option(text, { nil: undefined }),
      seq: fc.option(fc.nat(10_000_000), { nil: undefined }),
      tsMs: fc.nat(1_800_000_000_000),
      timeQuality: fc.constantFrom(...TIME_QUALITIES),
      tieBreak: fc.option(fc.nat(999_999), { nil: undefined }),
      // Header field names are never metrics.
      metrics: fc.dictionary(
        fc.stringMatching(/^[a-z][a-z0-9_]{0,8}$/).filter((key) => !['ts', 'seq', 'boot', 'tq'].includes(key)),
        metric,
        { minKeys: 1, maxKeys: 3 },
      ),
    });
    const property = fc.property(reading, (one) => {
      const writer = new LineWriter();
      const line = encodePoint(new ReadingPoint(one));
      expect(writer.addReading(batchOf([one]), 0)).toEqual(typeof line === 'string' ? undefined : line);
      expect(writer.take().bytes.toString()).toBe(typeof line === 'string' ? `${line}\n` : '');
    });
    await fc.assert(property, { numRuns: cases(2_000) });
  });

  const pieces = ['m', ',', ' ', '=', '\\', '\n', '1', 'i', 'é', 't', '-', '.', 'e', '#', '\0', '\r', 'm v=1 1\n'];

  test('every line is accepted or refused, or is empty or a comment', async () => {
    const isLine = (line: string): boolean => /^[^#]/.test(line.replace(/\r$/, '').replace(/^[ \t\0]+/, ''));
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...pieces), { maxLength: 60 }), (some) => {
        // Remove backslashes at the end of a line, which would escape the newline.
        const text = some.join('').replace(/\\+\n/g, '\n');
        const { lines, faults } = parse(Buffer.from(text));
        expect(lines.length + faults.length).toBe(text.split('\n').filter(isLine).length);
      }),
      { numRuns: cases(2_000) },
    );
  });

  test('with quotes too, no bytes make the parser throw', async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom('"', ...pieces), { maxLength: 60 }), (some) => {
        const { lines, faults } = parse(Buffer.from(`${some.join('')}"\ngood v=1 7`));
        expect(lines.length + faults.length).toBeGreaterThan(0);
      }),
      { numRuns: cases(2_000) },
    );
  });
});
