import { expect, it } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { createReader, flagDurationMs, storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import { servePages } from '../../../support/page-server.ts';

const DAY_MS = 86_400_000;

it.each<[string, number | undefined]>([
  ['1', 31],
  ['0.5', 15.5],
  ['.5', 15.5],
  ['3.', 93],
  ['+1e1', 310],
  ['1M', 31],
  ['12M', 372],
  ['1.5M', 46.5],
  ['1y', 365],
  ['2Y', 730],
  ['1w2D', 9],
  ['1y26w', 547],
  ['36h', 1.5],
  ['172800s', 2],
  ['86400000ms', 1],
  ['3d-12h12h', 2],
  // A month exists only on its own; among other parts, M is a minute.
  ['1440M1d', 2],
  ['0s', 0],
  ...['', 'secret', '3x', '1y2M', '1d2', '-1', '-1d', '1 d', 'NaN'].map((text): [string, undefined] => [
    text,
    undefined,
  ]),
])("reads VictoriaMetrics' duration %j as %s days", (text, days) => {
  expect(flagDurationMs(text)).toBe(days && days * DAY_MS);
});

async function retentionDays(settings: object): Promise<number> {
  const reader = createReader(storeTargetSchema.parse(settings), { clock: systemClock });
  return Number(await reader.retentionMs().finally(() => reader.close())) / DAY_MS;
}

const flag = (value: string): string => `flag{name="retentionPeriod", value="${value}", is_set="true"} 1\n`;

it("reads the retention of VictoriaMetrics, and a cluster's from its storage nodes", async () => {
  const driver = 'victoriametrics';
  expect(await retentionDays({ driver, url: await servePages({ '/metrics': flag('12M') }) })).toBe(372);
  const url = await servePages({ '/one': flag('2y'), '/two': flag('1y') });
  expect(
    await retentionDays({ driver, url, metricsUrls: ['one', 'two', 'gone'].map((path) => `${url}/${path}`) }),
  ).toBe(365);
});

it('reads the retention of an InfluxDB 3 database, which has no buckets route', async () => {
  const series = [
    { name: 'retention_policies', columns: ['name', 'duration', 'default'], values: [['b', '2160h0m0s', true]] },
  ];
  const url = await servePages({ '/query': { results: [{ statement_id: 0, series }] } });
  expect(await retentionDays({ driver: 'influx', bucket: 'b', url })).toBe(90);
});
