import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { gatewayHealthSchema, meshTopic } from '../../../core/protocol/index.ts';
import { LINGER_MS } from '../../../dashboards/console/feed/demand.ts';
import type { MeshSnapshot } from '../../../dashboards/console/model/types.ts';
import { eventually } from '../../support/eventually.ts';
import { listedDevice, OPERATOR, startTestConsole } from '../support/fleet.ts';
import { SITE, startBroker, startGateway } from '../support/mesh.ts';

/** A store in which every device has these [time, mean, count] rows. */
async function startStore(values: number[][]): Promise<string> {
  const series = [{ name: 'reading', columns: ['time', 'mean', 'count'], values }];
  const server = createServer((_request, response) =>
    response.end(JSON.stringify({ results: [{ statement_id: 0, series }] })),
  );
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function gatewayHealth(atMs: number, total: number): object {
  const zeros = Object.keys(gatewayHealthSchema.shape).filter((key) => !key.startsWith('time'));
  const own = {
    kind: 'gateway',
    node: 'g1',
    brokerUp: true,
    storeUp: true,
    atMs,
    receivedTotal: total,
    storedTotal: total,
  };
  return { ...Object.fromEntries(zeros.map((key) => [key, 0])), ...own };
}

it('follows readings only while it is used, and its first response is complete', async () => {
  const clock = new VirtualClock();
  const [broker, gateway] = await Promise.all([startBroker('b1'), startGateway('g1')]);
  const lastSeenMs = clock.wallMs() - 120_000;
  const silence = { limitMs: 60_000, intervalMs: 10_000, source: 'learned' };
  const devices = vi.fn(() => ({
    total: 1,
    lacks: [],
    devices: [listedDevice('pump', { state: 'silent', lastSeenMs, silence, metrics: { level: 3 } })],
  }));
  gateway.routes['GET /device-list'] = devices;
  const storeUrl = await startStore([1, 2, 3].map((level) => [lastSeenMs + (level - 3) * 10_000, level, 1]));
  const { url, stop } = await startTestConsole({ brokers: [broker], gateways: [gateway], storeUrl, clock });
  onTestFinished(async () => {
    await stop();
    await Promise.all([broker.kill(), gateway.stop()]);
  });
  const stateFilters = (): string[] => [...broker.filters].filter((filter) => filter.endsWith('/state'));
  await eventually(() => expect([...broker.filters].join()).toContain('/health'));
  await broker.publish(meshTopic(SITE, 'g1', 'health'), gatewayHealth(0, 0));
  await broker.publish(meshTopic(SITE, 'g1', 'health'), gatewayHealth(5_000, 100));
  expect([stateFilters(), devices.mock.calls]).toEqual([[], []]);

  const headers = { authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password) };
  const { overview, rows } = (await (await fetch(`${url}/api/mesh`, { headers })).json()) as MeshSnapshot;
  expect(rows).toMatchObject([
    { values: { level: 3 }, state: 'silent', intervalMs: 10_000, spark: { values: [1, 2, 3] } },
  ]);
  expect(overview).toMatchObject({ readingsPerS: 20, gateways: [{ status: { storedPerS: 20 } }] });
  expect(stateFilters()).toHaveLength(1);

  clock.advance(LINGER_MS);
  await eventually(() => expect(stateFilters()).toEqual([]));
});

it("counts a fleet by the gateway's totals, and loads its devices only for a page that lists some", async () => {
  const [broker, gateway] = await Promise.all([startBroker('b1'), startGateway('g1')]);
  const devices = vi.fn(() => ({ total: 0, devices: [], lacks: [] }));
  const counts = { total: 500, online: 490, silent: 7, offline: 0, never: 3, alarm: 0, urgent: 0 };
  gateway.routes['GET /device-list'] = devices;
  gateway.routes['GET /device-totals'] = () => ({ ...counts, tests: 0, locationCount: 1, locations: [] });
  const { url, stop } = await startTestConsole({
    brokers: [broker],
    gateways: [gateway],
    storeUrl: await startStore([]),
  });
  onTestFinished(async () => {
    await stop();
    await Promise.all([broker.kill(), gateway.stop()]);
  });
  const headers = { authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password) };
  const get = async (query: string) => (await fetch(`${url}/api/mesh?${query}`, { headers })).json();
  for (const query of ['limit=0', 'fleet=omit'])
    expect((await get(query)).overview).toMatchObject({
      devices: { total: 500, isFleet: true },
      words: ['7 devices silent'],
    });
  expect(devices).not.toHaveBeenCalled();
  await get('limit=1');
  expect(devices).toHaveBeenCalled();
});
