import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { dashboardStatement, hasMark, probeDevices } from '../../../../cli/offline/doctor/trace.ts';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { MEASUREMENTS, SHARD_COUNT, shardPreference } from '../../../../core/protocol/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { PASSWORD, startEmbedded, type TestServer, USERNAME } from '../../../store/servers.ts';

let server: TestServer;
beforeAll(async () => {
  server = await startEmbedded();
});
afterAll(() => server.stop());

const GATEWAYS = ['gateway-1', 'gateway-2', 'gateway-3'];

it.each(GATEWAYS)('probes each path with its own device after %s has lost its shards', (lost) => {
  const others = GATEWAYS.filter((id) => id !== lost);
  const shards = Array.from({ length: SHARD_COUNT }, (_, shard) => ({ owner: shardPreference(shard, others)[0] }));
  const endpoints = { site: 'home', gateways: GATEWAYS.map((id) => ({ id })) };
  const deviceFor = probeDevices(endpoints as never, { map: { shards } } as never);
  const devices = ['broker-1', 'broker-2'].flatMap((broker) => GATEWAYS.map((id) => deviceFor(broker, id)));
  expect(devices).toEqual([...new Set(devices)]);
});

describe("the doctor's dashboard query", () => {
  it('finds the marker of its own probe, and accepts no other', async () => {
    const stampMs = Math.floor(Date.now() / 10_000) * 10_000 - 60_000;
    const lines = [7, 4_000_000_000].map(
      (mark, index) => `${MEASUREMENTS.probe},device=d probe=${mark} ${stampMs + index}000000`,
    );
    const written = await fetch(`${server.url}/write?db=lattice`, {
      method: 'POST',
      headers: { authorization: basicAuthHeader(USERNAME, PASSWORD) },
      body: lines.join('\n'),
    });
    expect(written.status).toBe(204);
    const endpoints = {
      store: { url: server.url, db: 'lattice', pid: 0 },
      username: USERNAME,
      password: PASSWORD,
    };
    const isThere = async (mark: number): Promise<boolean> =>
      hasMark(await queryStore(endpoints, dashboardStatement('d', mark)), mark);
    // Both probes fall into one 10 s bucket, and the first has the lower mark. The query must find each of them.
    expect(await isThere(7)).toBe(true);
    expect(await isThere(4_000_000_000)).toBe(true);
    expect(await isThere(8)).toBe(false);
  });
});
