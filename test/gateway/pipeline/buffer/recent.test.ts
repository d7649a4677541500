import { describe, expect, it } from 'vitest';
import type { Readable } from '../../../../gateway/pipeline/buffer/index.ts';
import { RecentRecords } from '../../../../gateway/pipeline/buffer/index.ts';

const record = (fromSeq: number): Readable => ({
  ...{ type: 'gap', site: 'home', device: 'd1', atMs: 0 },
  gap: { boot: 'b', fromSeq, toSeq: fromSeq, cause: 'SLEEP' },
});

function filled(from: number, to: number, bytes = 100): RecentRecords {
  const recent = new RecentRecords();
  for (let position = from; position < to; position++) recent.note(position, record(position), bytes);
  return recent;
}

describe('RecentRecords', () => {
  it('gives what it has from a position on, up to the bytes that are wanted and at least one', () => {
    const recent = filled(5, 20);
    const positions = (from: number, bytesMax: number) => recent.read(from, bytesMax)?.map(({ position }) => position);
    expect(positions(7, 300)).toEqual([7, 8, 9]);
    expect(positions(19, 1)).toEqual([19]);
    expect(positions(4, 300)).toBeUndefined();
    expect(positions(20, 300)).toBeUndefined();
  });

  it('begins anew behind a record that it was not told of, so that none is passed over', () => {
    const recent = filled(0, 10);
    recent.note(11, record(11), 100);
    expect(recent.read(9, 1_000)).toBeUndefined();
    expect(recent.read(11, 1_000)).toEqual([{ position: 11, record: record(11) }]);
  });

  it('forgets what everybody has', () => {
    const recent = filled(0, 10);
    recent.forgetBelow(4);
    expect(recent.read(3, 100)).toBeUndefined();
    expect(recent.read(4, 100)).toHaveLength(1);
    recent.forgetBelow(20);
    expect(recent.read(9, 100)).toBeUndefined();
    recent.note(20, record(20), 100);
    expect(recent.read(20, 100)).toHaveLength(1);
  });

  it('forgets the oldest at its bound', () => {
    const recent = filled(0, 20_000);
    expect(recent.read(14_000, 100)).toBeUndefined();
    expect(recent.read(15_000, 600_000)).toHaveLength(5_000);
    expect(recent.read(15_000, 600_000)?.[0]?.position).toBe(15_000);
  });
});
