import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SHARD_COUNT, type ShardEntry, shardPreference } from '../../../../../core/protocol/index.ts';
import { type PlanInput, planShards } from '../../../../../gateway/pipeline/shards/core/index.ts';
import { cases } from '../../../../support/tier.ts';

const NAMES = ['a', 'b', 'c', 'd', 'e'];
const nobody: ReadonlySet<string> = new Set();
const never = (): boolean => false;
const always = (): boolean => true;

function input(more: Partial<PlanInput> = {}): PlanInput {
  return { members: ['a', 'b', 'c'], dead: nobody, weights: new Map(), epoch: 1, isReady: never, ...more };
}

/** Replans until the map is stable. */
function settled(entries: readonly ShardEntry[], more: Partial<PlanInput> = {}): ShardEntry[] {
  let before = entries;
  for (let epoch = 10; epoch < 30; epoch++) {
    const after = planShards(before, input({ isReady: always, ...more, epoch }));
    if (after.every((entry, shard) => entry === before[shard])) return after;
    before = after;
  }
  throw new Error('The plan does not come to an end.');
}

const owners = (entries: readonly ShardEntry[]): string[] => entries.map(({ owner }) => owner);
const shardsOf = (entries: readonly ShardEntry[], owner: string): number[] =>
  owners(entries).flatMap((each, shard) => (each === owner ? [shard] : []));

/** One random state of a site. */
const step = fc.record({
  members: fc.subarray(NAMES, { minLength: 1 }),
  dead: fc.subarray(NAMES),
  weights: fc.dictionary(fc.constantFrom(...NAMES), fc.constantFrom(0, 0.5, 1, 2)),
  ready: fc.array(fc.boolean(), { minLength: SHARD_COUNT, maxLength: SHARD_COUNT }),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

function run(
  steps: readonly Step[],
  look: (before: ShardEntry[], after: ShardEntry[], given: PlanInput) => void,
): void {
  let before: ShardEntry[] = [];
  steps.forEach(({ members, dead, weights, ready }, index) => {
    const given = input({
      members,
      dead: new Set(dead),
      weights: new Map(Object.entries(weights)),
      epoch: index + 1,
      isReady: (_gateway, shard) => ready[shard] as boolean,
    });
    const after = planShards(before, given);
    look(before, after, given);
    before = after;
  });
}

const steps = fc.array(step, { minLength: 1, maxLength: 8 });
const RUNS = { numRuns: cases(30) };

describe('the shard plan, for any events', () => {
  it('gives a shard a dead owner only when none is alive, and never its owner as standby', async () => {
    await fc.assert(
      fc.property(steps, (all) =>
        run(all, (_before, after, { members, dead }) => {
          const live = members.filter((member) => !dead.has(member));
          const wrong = after.filter(
            ({ owner, standBy, next }) =>
              (live.length > 0 && dead.has(owner)) ||
              standBy === owner ||
              next === owner ||
              (live.length > 0 && standBy !== undefined && !live.includes(standBy)) ||
              (live.length > 1 && standBy === undefined),
          );
          expect(wrong).toEqual([]);
        }),
      ),
      RUNS,
    );
  });

  it('moves a shard from a live owner only to a ready successor, and from a dead one to its standby', async () => {
    await fc.assert(
      fc.property(steps, (all) =>
        run(all, (before, after, { members, dead, isReady }) => {
          const isLive = (gateway: string | undefined): boolean =>
            gateway !== undefined && members.includes(gateway) && !dead.has(gateway);
          const wrong = before.filter((was, shard) => {
            const is = after[shard] as ShardEntry;
            if (is.owner === was.owner) return false;
            if (was.next === is.owner && isReady(is.owner, shard, was.nextSince ?? 0)) return false;
            const heir = isLive(was.standBy) ? was.standBy : isLive(was.next) ? was.next : is.owner;
            return !dead.has(was.owner) || is.owner !== heir;
          });
          expect(wrong).toEqual([]);
        }),
      ),
      RUNS,
    );
  });

  it('converges to the hash placement', async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        run(all, (_before, after, { members, dead, weights }) => {
          const live = members.filter((member) => !dead.has(member));
          if (live.length === 0) return;
          const wrong = settled(after, { members, dead, weights }).filter(({ owner, standBy, next }, shard) => {
            const [first, second] = shardPreference(shard, live, weights);
            return owner !== first || standBy !== second || next !== undefined;
          });
          expect(wrong).toEqual([]);
        });
      }),
      { numRuns: 8 },
    );
  });

  it('changes nothing when nothing has happened', async () => {
    await fc.assert(
      fc.property(steps, (all) =>
        run(all, (_before, after, given) => {
          const again = planShards(after, { ...given, epoch: given.epoch + 1, isReady: never });
          expect(again.every((entry, shard) => entry === after[shard])).toBe(true);
        }),
      ),
      RUNS,
    );
  });
});

describe('the plan of shards', () => {
  const first = planShards([], input());

  it('starts with the hash placement', () => {
    first.forEach(({ owner, standBy }, shard) => {
      expect([owner, standBy]).toEqual(shardPreference(shard, ['a', 'b', 'c']).slice(0, 2));
    });
  });

  it('asks a gateway that joins to get ready, and hands over what it is ready for', () => {
    const asked = planShards(first, input({ members: ['a', 'b', 'c', 'd'], epoch: 2 }));
    expect(owners(asked)).toEqual(owners(first));
    const wanted = asked.flatMap(({ next }, shard) => (next === 'd' ? [shard] : []));
    expect(wanted.length).toBeGreaterThan(16);
    const [one] = wanted.filter((shard) => shardPreference(shard, ['a', 'b', 'c', 'd'])[0] === 'd');
    const isReady = (gateway: string, shard: number, since: number): boolean =>
      gateway === 'd' && shard === one && since === 2;
    const given = planShards(asked, input({ members: ['a', 'b', 'c', 'd'], epoch: 3, isReady }));
    expect(shardsOf(given, 'd')).toEqual([one]);
  });

  it('ignores a stale readiness report', () => {
    const asked = planShards(first, input({ members: ['a', 'b', 'c', 'd'], epoch: 7 }));
    const sinces: number[] = [];
    planShards(
      asked,
      input({ members: ['a', 'b', 'c', 'd'], epoch: 8, isReady: (_g, _s, since) => sinces.push(since) < 0 }),
    );
    expect(new Set(sinces)).toEqual(new Set([7]));
  });

  it('moves shards only to a joining gateway and from a leaving one', () => {
    const joined = settled(first, { members: ['a', 'b', 'c', 'd'] });
    joined.forEach(({ owner }, shard) => {
      if (owner !== 'd') expect(owner).toBe(first[shard]?.owner);
    });
    expect(shardsOf(joined, 'd').length).toBeGreaterThan(4);
    const left = settled(joined, { members: ['a', 'b', 'c'] });
    expect(left).toEqual(first);
  });

  it('lets a gateway that leaves own its shards until they are handed over', () => {
    const leaving = planShards(first, input({ members: ['a', 'b'], epoch: 2 }));
    for (const shard of shardsOf(first, 'c')) {
      expect(leaving[shard]).toMatchObject({ owner: 'c', next: shardPreference(shard, ['a', 'b'])[0] });
    }
  });

  it("gives a dead owner's shards to their standbys at once, and moves them back gracefully", () => {
    const after = planShards(first, input({ dead: new Set(['b']), epoch: 2 }));
    for (const shard of shardsOf(first, 'b')) expect(after[shard]?.owner).toBe(first[shard]?.standBy);
    for (const { owner, standBy } of after) expect([owner, standBy].sort()).toEqual(['a', 'c']);
    const back = planShards(after, input({ epoch: 3 }));
    expect(owners(back)).toEqual(owners(after));
    for (const shard of shardsOf(first, 'b')) expect(back[shard]?.next).toBe('b');
    expect(settled(back)).toEqual(first);
  });

  it('gives a gateway of weight 0 nothing while others can, and one of weight 2 about twice as much', () => {
    expect(shardsOf(settled(first, { weights: new Map([['b', 0]]) }), 'b')).toEqual([]);
    const doubled = shardsOf(settled(first, { weights: new Map([['a', 2]]) }), 'a').length;
    expect(doubled).toBeGreaterThan(shardsOf(first, 'a').length);
    const all = settled(first, { weights: new Map([['b', 0]]), members: ['b'] });
    expect(new Set(owners(all))).toEqual(new Set(['b']));
  });
});
