import { expect, it, onTestFinished } from 'vitest';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import type { Item } from '../../../../core/hub/state.ts';
import { latestValues, withValues } from '../../../../gateway/features/hub/latest-values.ts';
import { createStore, storeTargetSchema } from '../../../../gateway/outputs/index.ts';
import type { Services } from '../../../../gateway/wiring/index.ts';
import { PASSWORD, startEmbedded, startInfluxd, startVictoriaMetrics, USERNAME } from '../../../store/servers.ts';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';

const LOGIN = { username: USERNAME, password: PASSWORD };
const ITEM: Item<'device'> = { state: 'online', staleAfterMs: 240_000, types: { 'air.t': 'number', door: 'boolean' } };

async function check(server: { url: string; stop(): Promise<unknown> }, target: object): Promise<void> {
  const config = storeTargetSchema.parse({ url: server.url, ...target });
  const store = createStore(config, { clock });
  onTestFinished(async () => void (await Promise.all([store.close(), server.stop()])));
  await store.ensureDatabase();
  const nowMs = Date.now();
  const point = (site: string, ageMs: number, fields: Record<string, number>) => ({
    measurement: 'reading',
    tags: { site, device: 'cold' },
    fields,
    timeNs: BigInt(nowMs - ageMs) * 1_000_000n,
  });
  await store.write([point('shop', 1, { 'air.t': 4 }), point('barn', 0, { 'air.t': 5 })]);
  await store.write([point('shop', 864_000_000, { 'air.t': 6, door: 1 }), point('shop', -3_000_000, { 'air.t': 7 })]);
  await eventually(async () => {
    if (config.driver === 'victoriametrics') await fetch(`${server.url}/internal/force_flush`);
    const latest = await latestValues({ config: { store: config }, clock, store } as Services, 'shop', [ITEM]);
    const expected = { metrics: { 'air.t': 4, door: true }, lastSeenMs: nowMs - 1, older: ['door'], state: 'online' };
    expect(withValues('shop', ['cold', ITEM], latest, nowMs)).toMatchObject(expected);
    expect(withValues('shop', ['cold', ITEM], latest, nowMs + 240_000).state).toBe('silent');
  });
}

const TITLE = 'takes the latest value, rather than the backlog, the future or another site';
it(TITLE, async () => check(await startEmbedded(), LOGIN));
describeWithPeers('InfluxDB', ['influxd'], () =>
  it(TITLE, async () => check(await startInfluxd(), { driver: 'influx', ...LOGIN })),
);
describeWithPeers('VictoriaMetrics', ['victoria-metrics'], () =>
  it(TITLE, async () => check(await startVictoriaMetrics(), { driver: 'victoriametrics' })),
);
