import { expect, it } from 'vitest';
import type { Volatility } from '../../../../gateway/outputs/index.ts';
import { limitsOf } from '../../../../gateway/outputs/victoria/limits.ts';
import { type MetricsPage, parseMetricsPage } from '../../../../gateway/outputs/victoria/metrics-page.ts';
import { pointOf, type Reply, storeOn } from '../mock-engines.ts';

const DAY_MS = 86_400_000;
const page = (startedS: number, more = ''): string =>
  `vm_app_start_timestamp ${startedS}\nvm_app_uptime_seconds 5\n${more}`;
const flag = (name: string, value: string): string => `flag{name="${name}", value="${value}", is_set="true"} 1\n`;

/** Mock of vminsert, based on app/vminsert in VictoriaMetrics' cluster branch. */
async function vminsert(metrics: () => Reply, write: () => Reply = () => ({ status: 204 })) {
  const engine = ({ url }: { url: URL }): Reply => (url.pathname === '/metrics' ? metrics() : write());
  const store = await storeOn(engine, { driver: 'victoriametrics', path: '/insert/0/influx' });
  const volatility = store.volatility as Volatility;
  return { store, volatility, generation: async () => (await volatility.check()).generation };
}

it('takes the strictest limits of all processes', () => {
  const pages = [
    flag('retentionPeriod', '1y') + flag('maxBackfillAge', '0') + flag('inmemoryDataFlushInterval', '30s'),
    flag('retentionPeriod', '7d') + flag('futureRetention', '9d'),
    flag('maxLabelsPerTimeseries', '40'),
  ].map((flags) => parseMetricsPage(page(1, flags)) as MetricsPage);
  expect(limitsOf(pages)).toMatchObject({
    retentionMs: 7 * DAY_MS,
    futureMs: 9 * DAY_MS,
    flushMs: 65_000,
    labelsMax: 40,
  });
});

it('starts a generation when the process restarts or loses a vmstorage', async () => {
  let body = page(100);
  const { generation, volatility } = await vminsert(() => ({ status: 200, body }));
  expect([await generation(), await generation()]).toEqual([1, 1]);
  body = page(101);
  expect(await generation()).toBe(2);
  body = page(101, 'vm_rpc_connection_errors_total{name="vminsert", addr="a:8400"} 1\n');
  expect([await generation(), await generation()]).toEqual([3, 3]);
  expect(volatility.warnings()).toEqual([expect.stringContaining('List each vmstorage')]);
});

it('does not take two processes behind a load balancer for endless restarts', async () => {
  let turn = 0;
  const { generation } = await vminsert(() => ({ status: 200, body: page(100 + (turn++ % 2)) }));
  expect([await generation(), await generation(), await generation(), await generation()]).toEqual([1, 2, 2, 2]);
});

it('takes a failed write for a restart, and warns, when /metrics is closed', async () => {
  const { store, generation, volatility } = await vminsert(
    () => ({ status: 401 }),
    () => ({ status: 502 }),
  );
  expect([await generation(), await generation()]).toEqual([1, 1]);
  await expect(store.write([pointOf(1)])).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
  expect(await generation()).toBe(2);
  expect(volatility.warnings()).toEqual([expect.stringContaining('/metrics cannot be read')]);
});

it("confirms nothing on a proxy's error", async () => {
  const { generation } = await vminsert(() => ({ status: 502 }));
  await expect(generation()).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
});
