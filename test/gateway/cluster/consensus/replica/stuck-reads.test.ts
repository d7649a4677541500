import { expect, test } from 'vitest';
import { Reads } from '../../../../../gateway/cluster/consensus/replica/reads.ts';

test('reads refused while apply was stalled leave no state behind', () => {
  const reads = new Reads(1, 20, () => {});
  const refused: string[] = [];
  let looks = 0;
  // This fake index counts how often it is compared. Any comparison shows that an expired read was kept.
  const look = (): number => {
    looks += 1;
    return 10;
  };
  const index = { valueOf: look } as unknown as number;
  for (const id of ['a', 'b']) reads.addConfirmed({ id, query: undefined, deadlineMs: 5 }, index);
  reads.addConfirmed({ id: 'c', query: undefined, deadlineMs: 50 }, 10);
  reads.expire(10, (id) => refused.push(id));
  expect(refused).toEqual(['a', 'b']);
  reads.ready(1);
  expect(looks).toBe(0);
  expect(reads.ready(10).map(({ id }) => id)).toEqual(['c']);
});
