import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { KeyIndex } from '../../../store/engine/catalogue/key-index.ts';
import { Watches } from '../../../store/engine/catalogue/watches.ts';
import { toTimeNs } from '../../../store/engine/era.ts';
import { HeadTable } from '../../../store/engine/head/index.ts';
import { type QuickContext, QuickLines } from '../../../store/engine/ingest/quick-line.ts';
import { cases } from '../../support/tier.ts';

/** What the quick path stores for a line of a known series; undefined if it leaves the line to the parser. */
function storedOf(known: string, line: Buffer): HeadTable | undefined {
  const keys = new KeyIndex<object>();
  const layout = { names: [Buffer.from('v=')], types: ['float'], places: [0] };
  const measurement = { policy: { database: { watches: new Watches() } } };
  keys.add(Buffer.from(known), 0, known.length, { id: 0, version: 0, measurement, layout });
  let table: HeadTable | undefined;
  const tableOf = (_: unknown, era: number): HeadTable => (table = new HeadTable(era, 1, { bytes: 0 }));
  const context = { policy: { keys }, stampUnitNs: 1, oldestS: 0, latestS: 1e10, tableOf };
  new QuickLines(line, context as unknown as QuickContext).take(0);
  return table;
}

function timeOf(known: string, line: Buffer): bigint | undefined {
  const table = storedOf(known, line);
  return table && toTimeNs(table.era, table.timesNs[0] as number);
}

it('reads floats exactly, also with more than 15 digits', async () => {
  await fc.assert(
    fc.property(fc.double({ min: 1e-6, max: 1e20, noNaN: true }), fc.constantFrom(1, -1), (size, sign) => {
      const table = storedOf('m', Buffer.from(`m v=${sign * size} 1767225600123456789\n`));
      expect(table?.columns[0]?.values[0]).toBe(sign * size);
    }),
    { numRuns: cases(1_000) },
  );
});

it('reads nanosecond timestamps exactly', () => {
  const random = seededRandom('timestamps');
  for (let round = 0; round < 1_000; round++) {
    const stamp = `1${Array.from({ length: 18 }, () => Math.floor(random.next() * 10)).join('')}`;
    expect(timeOf('m', Buffer.from(`m v=1 ${stamp}\n`))).toBe(BigInt(stamp));
  }
});

it('leaves a timestamp with any other byte to the parser', () => {
  for (let at = 0; at < 19; at++) {
    for (const byte of [0x00, 0x20, 0x2f, 0x3a, 0x3f, 0x40, 0xb0, 0xca, 0xff]) {
      const line = Buffer.from('m v=1 1767225600123456789\n');
      line[6 + at] = byte;
      expect(timeOf('m', line)).toBeUndefined();
    }
  }
});

it('distinguishes keys by every byte, whatever their length', () => {
  for (let length = 1; length <= 13; length++) {
    const key = 'k'.repeat(length);
    const line = (): Buffer => Buffer.from(`${key} v=1 1767225600123456789\n`);
    expect(timeOf(key, line())).toBeDefined();
    for (let at = 0; at < length; at++) expect(timeOf(key, line().fill('x', at, at + 1))).toBeUndefined();
  }
});
