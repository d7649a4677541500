import { expect, it, onTestFinished } from 'vitest';
import { migrationTarget } from '../../../../cli/offline/store/migration-target.ts';
import { storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { startCrashableVictoria } from '../../../gateway/outputs/victoria/server.ts';
import { describeWithPeers } from '../../../support/peers.ts';

describeWithPeers('migrating readings that share a millisecond to VictoriaMetrics', ['victoria-metrics'], () => {
  const startNs = BigInt(Date.now() - 60_000) * 1_000_000n;
  const burst: Point[] = [{ v: 1 }, { v: 2 }, { v: 3 }, { other: 4 }].map((metrics, index) => ({
    measurement: 'reading',
    tags: { site: 'home', device: 'tank' },
    fields: { ...metrics, tq: 'none' },
    timeNs: startNs + BigInt(index),
  }));

  it.each([
    { dedup: '1ms', values: [1, 4], rejected: 2 },
    { dedup: '0s', values: [1, 2, 3, 4], rejected: 0 },
  ])('counts only stored ones as present, with deduplication $dedup', async ({ dedup, values, rejected }) => {
    const victoria = await startCrashableVictoria(`-dedup.minScrapeInterval=${dedup}`);
    onTestFinished(() => victoria.stop());
    const migrate = async (points: Point[]) => {
      const target = migrationTarget(
        storeTargetSchema.parse({ driver: 'victoriametrics', url: victoria.url }),
        async () => {},
      );
      const destination = await target.open({ name: 'autogen', isDefault: true, keepMs: Number.POSITIVE_INFINITY });
      const copied = await destination!.copy(points).finally(() => target.close());
      return { present: copied.present, rejected: copied.rejected.length };
    };
    // Vary the selector, since VictoriaMetrics caches which series match.
    let polls = 0;
    const stored = () => victoria.values(`{__name__=~"reading_(v|other)",poll!="${polls++}"}`);

    await migrate(burst.slice(0, 1));
    await expect.poll(stored).toEqual([1]);
    expect(await migrate(burst)).toEqual({ present: 1, rejected });
    await expect.poll(stored).toEqual(values);
    await expect.poll(() => migrate(burst)).toEqual({ present: values.length, rejected });
  });
});
