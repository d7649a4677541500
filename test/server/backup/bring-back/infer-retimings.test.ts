import { expect, it } from 'vitest';
import type { Point } from '../../../../core/protocol/index.ts';
import { inferRetimings } from '../../../../server/backup/bring-back/infer-retimings.ts';

/** A closed door's readings, 10 s apart. */
async function* door(shiftMsOf: (row: number) => number): AsyncGenerator<Point[]> {
  yield Array.from({ length: 100 }, (_, row) => ({
    measurement: 'reading',
    tags: {},
    fields: { open: 0, tq: 'none' },
    timeNs: BigInt(row * 10_000 + shiftMsOf(row)) * 1_000_000n + BigInt(row + 1),
  }));
}

it.each<[string, (row: number) => number, number[]]>([
  ['one correction', () => 0, [1e10]],
  ['the corrections of two brokers', (row) => Number(row >= 50), [1e10, 1e10 + 1]],
  ['no correction in later readings that drift', (row) => Math.floor(row / 10), []],
  ['no correction in later readings that jitter', (row) => [-1, 1][row % 6] ?? 0, []],
])('finds %s', async (_name, extraMsOf, offsetsMs) => {
  const missing = door(() => 0);
  const found = await inferRetimings(missing, () => door((row) => 1e10 + extraMsOf(row)));
  expect(found.map(({ offsetMs }) => offsetMs)).toEqual(offsetsMs);
});
