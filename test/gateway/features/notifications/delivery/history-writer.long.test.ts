import { expect, it, onTestFinished } from 'vitest';
import { systemClock as clock } from '../../../../../core/base/time/index.ts';
import { HistoryWriter } from '../../../../../gateway/features/notifications/delivery/history-writer.ts';
import { createStore, storeTargetSchema } from '../../../../../gateway/outputs/index.ts';
import { describeWithPeers } from '../../../../support/peers.ts';
import { startCrashableVictoria } from '../../../outputs/victoria/server.ts';

describeWithPeers('alert history on VictoriaMetrics', ['victoria-metrics'], () => {
  it('is resent after a crash that follows the write', async () => {
    const victoria = await startCrashableVictoria();
    const store = createStore(storeTargetSchema.parse({ driver: 'victoriametrics', url: victoria.url }), { clock });
    const stop = new AbortController();
    onTestFinished(async () => {
      stop.abort();
      await Promise.all([store.close(), victoria.stop()]);
    });
    const timeNs = BigInt(Date.now()) * 1_000_000n;
    const point = { measurement: 'alert', tags: { rule: 'hot' }, fields: { active: 1 }, timeNs };
    await new HistoryWriter(store, clock, stop.signal).write(point, stop.signal);
    await victoria.crash();
    await expect.poll(() => victoria.values('alert_active')).toEqual([1]);
  });
});
