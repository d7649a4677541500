import { expect, it } from 'vitest';
import { nextMap, type SiteView } from '../../../../../gateway/pipeline/shards/core/index.ts';

const VIEW = { members: ['a', 'b'], dead: new Set<string>(), setWeights: new Map(), factors: new Map() };
/** A view of the site in which gateway a reports that it uses the shard map of this epoch. */
const viewAt = (epoch: number): SiteView => ({ ...VIEW, reports: new Map([['a', { epoch, ready: [] }]]) });

it('a map is newer than any that a gateway uses, even if the group that committed those is gone', () => {
  const first = nextMap(undefined, viewAt(11), 1);
  expect(first?.epoch).toBe(12);
  expect(nextMap(first, viewAt(12), 1)).toBeUndefined();
  expect(nextMap(first, viewAt(20), 1)?.epoch).toBe(21);
});
