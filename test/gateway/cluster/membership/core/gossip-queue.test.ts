import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { GossipQueue } from '../../../../../gateway/cluster/membership/core/gossip-queue.ts';
import { MEMBER_STATES, precedence, type Update } from '../../../../../gateway/cluster/membership/core/index.ts';
import { retransmitLimit } from '../../../../../gateway/cluster/membership/core/options.ts';

const update = fc.record<Update>({
  name: fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'),
  incarnation: fc.nat({ max: 3 }),
  state: fc.constantFrom(...MEMBER_STATES),
  by: fc.constantFrom('x', 'y', 'z'),
});
const action = fc.oneof(
  update.map((put) => ({ put })),
  fc.nat({ max: 60 }).map((take) => ({ take })),
);

const suspect = (name: string, by: string, incarnation = 0): Update => ({ name, incarnation, state: 'suspect', by });
const BYTES = 10;

describe('GossipQueue', () => {
  it('respects its count and byte limits, and the retransmit limit of each update', async () => {
    await fc.assert(
      fc.property(fc.array(action, { maxLength: 200 }), (actions) => {
        const queue = new GossipQueue(5);
        const sent = new Map<Update, number>();
        for (const step of actions) {
          if ('put' in step) queue.put(step.put, BYTES);
          else {
            const taken = queue.take(step.take, 4);
            expect(taken.length * BYTES).toBeLessThanOrEqual(step.take);
            expect(new Set(taken).size).toBe(taken.length);
            for (const one of taken) sent.set(one, (sent.get(one) ?? 0) + 1);
          }
          expect(queue.size).toBeLessThanOrEqual(5);
        }
        for (const count of sent.values()) expect(count).toBeLessThanOrEqual(4);
      }),
    );
  });

  it('sends only the prevailing claim about each member', async () => {
    await fc.assert(
      fc.property(fc.array(update, { minLength: 1, maxLength: 50 }), (updates) => {
        const queue = new GossipQueue(1_000);
        for (const one of updates) queue.put(one, BYTES);
        const taken = queue.take(100_000, 4);
        for (const name of new Set(updates.map((one) => one.name))) {
          const best = updates.filter((one) => one.name === name).reduce((a, b) => (precedence(b, a) > 0 ? b : a));
          const said = taken.filter((one) => one.name === name);
          expect(said.length).toBeGreaterThan(0);
          expect(said.every((one) => precedence(one, best) === 0)).toBe(true);
        }
      }),
    );
  });

  it('sends the least-sent updates first, newest first among them', () => {
    const queue = new GossipQueue(10);
    queue.put(suspect('a', 'x'), BYTES);
    queue.put(suspect('b', 'x'), BYTES);
    expect(queue.take(BYTES, 4).map(({ name }) => name)).toEqual(['b']);
    queue.put(suspect('c', 'x'), BYTES);
    expect(queue.take(2 * BYTES, 4).map(({ name }) => name)).toEqual(['c', 'a']);
    expect(queue.take(3 * BYTES, 4).map(({ name }) => name)).toEqual(['c', 'a', 'b']);
  });

  it('keeps suspicions from several members side by side, until one is refuted', () => {
    const queue = new GossipQueue(10);
    queue.put(suspect('a', 'x'), BYTES);
    queue.put(suspect('a', 'y'), BYTES);
    queue.put(suspect('a', 'x'), BYTES);
    expect(queue.size).toBe(2);
    queue.put({ name: 'a', incarnation: 1, state: 'alive', by: 'a' }, BYTES);
    queue.put(suspect('a', 'z'), BYTES);
    expect(queue.take(100, 1)).toEqual([{ name: 'a', incarnation: 1, state: 'alive', by: 'a' }]);
    expect(queue.size).toBe(0);
  });

  it('drops and counts the most-sent update at its limit', () => {
    const queue = new GossipQueue(2);
    queue.put(suspect('a', 'x'), BYTES);
    queue.put(suspect('b', 'x'), BYTES);
    queue.take(BYTES, 4);
    queue.put(suspect('c', 'x'), BYTES);
    expect(queue.dropped).toBe(1);
    expect(queue.take(100, 4).map(({ name }) => name)).toEqual(['c', 'a']);
  });

  it.each([
    [1, 4],
    [3, 4],
    [9, 4],
    [10, 8],
    [99, 8],
    [100, 12],
  ])('in a site of %i each update is sent %i times', (members, times) => {
    expect(retransmitLimit(members, 4)).toBe(times);
  });
});
