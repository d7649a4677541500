import { describe, expect, it } from 'vitest';
import { drained, interestKnown, newBench, pair } from './mesh.ts';

const bench = newBench();

describe('a broker whose disk stays full', () => {
  it('is not resent the same data constantly, and gets it once there is room', async () => {
    const limits = { resendMs: 1_000, keepAliveMs: 2_000, windowBytesMax: 100_000 };
    const { a, b, proxy, fa, fb } = await pair(bench, { limits });
    b.subscribe('t');
    await interestKnown(fb);
    // Delay the link, so that a response takes longer than the minimum retry delay.
    proxy.impair({ delayMs: 30 });
    b.rejections = Number.POSITIVE_INFINITY;
    const before = proxy.bytesOf('toTarget');
    await Promise.all(Array.from({ length: 50 }, () => a.publish('t', 'x'.repeat(4_000))));
    await new Promise((resolve) => setTimeout(resolve, 2_500));
    expect(proxy.bytesOf('toTarget') - before).toBeLessThan(1_500_000);
    b.rejections = 0;
    await drained(fa);
    expect(b.payloads('t')).toHaveLength(50);
  });
});
