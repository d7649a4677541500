import { type Point, READ_MAX, spanOf, type Table } from '../point.ts';

/** The points that one request reads. */
export interface Block {
  table: Table;
  address: number;
  count: number;
  points: Point[];
}

/** Merges points whose addresses touch or overlap. A gap is never read, since many devices refuse addresses that they lack. */
export function plan(points: readonly Point[]): Block[] {
  const blocks: Block[] = [];
  for (const point of points.toSorted((a, b) => a.table.localeCompare(b.table) || spanOf(a).start - spanOf(b).start)) {
    const { table } = point;
    const { start, end } = spanOf(point);
    const last = blocks.at(-1);
    if (last?.table === table && start <= last.address + last.count && end - last.address <= READ_MAX[table]) {
      last.count = Math.max(last.count, end - last.address);
      last.points.push(point);
    } else blocks.push({ table, address: start, count: end - start, points: [point] });
  }
  return blocks;
}

/** Smaller requests for a block that the device refused. Empty if every point needs the whole block. */
export function split({ points, count }: Block): Block[] {
  if (points.every((point) => spanOf(point).end - spanOf(point).start === count)) return [];
  const middle = points.length >> 1;
  return [...plan(points.slice(0, middle)), ...plan(points.slice(middle))];
}
