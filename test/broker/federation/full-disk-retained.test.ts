import { describe, expect, it } from 'vitest';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { eventually } from '../../support/eventually.ts';
import { newBench, pair } from './mesh.ts';

const bench = newBench();

describe('a broker whose disk stays full', () => {
  it('keeps its links, though it cannot store the retained messages from a comparison', async () => {
    const { a, b, proxy, fa, fb } = await pair(bench, { limits: { retainedCompareMs: 100 } });
    const before = proxy.connections;
    let refused = 0;
    b.mergeRetained = async () => {
      refused += 1;
      throw new LatticeError('DISK_FULL', 'The disk of the test is full.');
    };
    await a.mergeRetained([{ topic: 'r', payload: Buffer.from('v'), qos: 1, stampMs: 1, stampBroker: 'c' }]);
    await eventually(() => expect(refused).toBeGreaterThan(3));
    expect(proxy.connections).toBe(before);
    expect([fa.reachable(), fb.reachable()]).toEqual([['b'], ['a']]);
  });
});
