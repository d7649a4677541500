import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { type Block, plan, split } from '../../../../core/inputs/modbus/bus/plan.ts';
import { loadMap, type Point, pointsOf, registerMapSchema } from '../../../../core/inputs/modbus/index.ts';
import { READ_MAX, spanOf } from '../../../../core/inputs/modbus/point.ts';
import { cases } from '../../../support/tier.ts';

const pointsFrom = (entries: object[]): Point[] =>
  pointsOf(registerMapSchema.parse({ registers: entries.map((entry, at) => ({ name: `p${at}`, ...entry })) }));
const ranges = (points: Point[]): string[] => plan(points).map(({ address, count }) => `${address}+${count}`);

const entry = fc.oneof(
  fc.record({ input: fc.nat(40), type: fc.constantFrom('int16', 'float32', 'uint64') }),
  fc.record({ holding: fc.nat(300), type: fc.constant('string'), length: fc.integer({ min: 1, max: 125 }) }),
  fc.record({ holding: fc.nat(50), scaleRegister: fc.integer({ min: 51, max: 124 }) }),
  fc.record({ coil: fc.nat(20) }),
);

function check(blocks: Block[], points: Point[]): void {
  const names = (some: Point[]): string[] => some.map(({ name }) => name).sort();
  expect(names(blocks.flatMap((block) => block.points))).toEqual(names(points));
  for (const { table, address, count, points } of blocks) {
    const needed = new Set<number>();
    for (const { start, end } of points.map(spanOf)) for (let at = start; at < end; at++) needed.add(at);
    expect([Math.min(...needed), Math.max(...needed), needed.size]).toEqual([address, address + count - 1, count]);
    expect(count <= READ_MAX[table] && points.every((point) => point.table === table)).toBe(true);
  }
}

it('reads each point once, with its scale register and no gap, also after any number of splits', async () => {
  const leaves = (block: Block): Block[] => (split(block).length === 0 ? [block] : split(block).flatMap(leaves));
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 1, maxLength: 20 }), (entries) => {
      const points = pointsFrom(entries);
      check(plan(points), points);
      check(plan(points).flatMap(leaves), points);
    }),
    { numRuns: cases(50) },
  );
});

it('merges adjacent registers up to the limit, without cutting a value', () => {
  const floats = Array.from({ length: 70 }, (_, at) => ({ input: 2 * at, type: 'float32' }));
  expect(ranges(pointsFrom(floats.reverse()))).toEqual(['0+124', '124+16']);
  expect(ranges(pointsOf(loadMap('sdm630')))).toEqual(['0+36', '52+2', '56+2', '60+4', '70+6', '342+2']);
});
