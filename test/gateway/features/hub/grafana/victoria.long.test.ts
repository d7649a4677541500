import { expect, it } from 'vitest';
import { systemClock, VirtualClock } from '../../../../../core/base/time/index.ts';
import { MetricsQlReader, storeTargetSchema } from '../../../../../core/clients/store-client/index.ts';
import type { Item } from '../../../../../core/hub/state.ts';
import { openTargets } from '../../../../../gateway/features/consumption/index.ts';
import { SiteConsumption } from '../../../../../gateway/features/hub/grafana/site-consumption.ts';
import { cleanup } from '../../../../broker/support/harness.ts';
import { startVictoriaMetrics } from '../../../../store/servers.ts';
import { eventually } from '../../../../support/eventually.ts';
import { describeWithPeers } from '../../../../support/peers.ts';

const HOUR_MS = 3_600_000;

describeWithPeers("a connected site's consumption on VictoriaMetrics", ['victoria-metrics'], () => {
  it('counts only that site, and starts no series beyond its quota when a unit changes', async () => {
    const server = await startVictoriaMetrics();
    const config = storeTargetSchema.parse({ driver: 'victoriametrics', url: server.url });
    const [reader, clock] = [new MetricsQlReader(config, { clock: systemClock }), new VirtualClock()];
    cleanup(() => server.stop().then(() => reader.close()));
    const lines = ['home', 'shop'].flatMap((site, at) =>
      [4, 3, 2].map(
        (hours) => `reading,site=${site},device=a tap=${100 - hours * (at + 1)} ${Date.now() - hours * HOUR_MS}000000`,
      ),
    );
    await fetch(`${server.url}/write?db=${config.database}`, { method: 'POST', body: lines.join('\n') });
    const reaches = (measurement: string, field: string, total: number, more = {}) =>
      eventually(async () => {
        await (await fetch(`${server.url}/internal/force_flush`)).text();
        const tags = { site: 'shop', device: 'a', ...more };
        const samples = await reader.samples({ measurement, fields: [field], tags }, 0, Date.now());
        expect(samples.reduce((sum, { value }) => sum + Number(value), 0)).toBeCloseTo(total);
      });
    await reaches('reading', 'tap', 282);
    const open = (signal: AbortSignal) => ({
      stores: openTargets(config, { site: 'shop', clock: systemClock, signal }),
      copies: [],
    });
    const task = new SiteConsumption('shop', open, clock);
    function update(unit: string): Promise<void> {
      const item: Item<'device'> = {
        state: 'online',
        staleAfterMs: 1,
        types: { tap: 'number' },
        kinds: { tap: 'total' },
        units: { tap: unit },
      };
      const [quota, flushed] = [{ seriesMax: 1, valuesPerDayMax: 1e6 }, new AbortController()];
      clock.advance(HOUR_MS);
      return task
        .update(
          { revision: unit, quota, descriptions: () => ({ timeZone: 'UTC', devices: new Map([['a', item]]) }) },
          flushed.signal,
        )
        .finally(() => flushed.abort());
    }
    await update('L');
    await reaches('lattice_consumption', 'amount', 4, { metric: 'tap', unit: 'L' });
    await expect(update('gal')).rejects.toThrow('quota');
  });
});
