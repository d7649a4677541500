import { describe, expect, it } from 'vitest';
import { drained, interestKnown, newBench, pair } from './mesh.ts';

const bench = newBench();

describe('a slow link', () => {
  it('delivers a message that takes longer than the idle timeout', async () => {
    const { a, b, proxy, fa, fb } = await pair(bench, { limits: { keepAliveMs: 200 } });
    b.subscribe('t');
    await interestKnown(fb);
    const before = proxy.connections;
    // An idle link times out after 500 ms; this transfer takes three times as long.
    proxy.impair({ bytesPerSecondMax: 40_000 });
    await a.publish('t', 'x'.repeat(60_000));
    await drained(fa);
    expect(b.payloads('t')).toHaveLength(1);
    expect(proxy.connections).toBe(before);
  });
});
