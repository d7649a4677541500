import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { codeOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import {
  createStore,
  type Rewrites,
  type StoreConfig,
  storeTargetSchema,
  type TimeSeriesStore,
} from '../../../gateway/outputs/index.ts';
import { writtenStoreTests } from '../../contract/written-store.ts';
import { startVictoriaMetrics, type TestServer } from '../../store/servers.ts';
import { eventually } from '../../support/eventually.ts';
import { describeWithPeers } from '../../support/peers.ts';

const START_MS = Math.floor(Date.now() / 1_000) * 1_000 - 60_000;

describeWithPeers('the victoriametrics driver', ['victoria-metrics'], () => {
  let server: TestServer;
  let store: TimeSeriesStore;

  beforeAll(async () => {
    server = await startVictoriaMetrics();
    store = createStore(storeTargetSchema.parse({ driver: 'victoriametrics', url: server.url }), {
      clock: systemClock,
    });
  });
  afterAll(async () => {
    await store?.close();
    await server?.stop();
  });

  const point = (n: number, fields: Point['fields']): Point => ({
    measurement: 'reading',
    tags: { site: 'home', device: 'd 1' },
    fields,
    timeNs: BigInt(START_MS + n * 1_000) * 1_000_000n,
  });

  /** Exports a metric's values and timestamps. New points take about a second to appear. */
  async function exported(metric: string): Promise<{ values: number[]; timestamps: number[] }> {
    const match = encodeURIComponent(`{__name__="${metric}",device="d 1",db="lattice"}`);
    const text = await (await fetch(`${server.url}/api/v1/export?match[]=${match}&reduce_mem_usage=1`)).text();
    // One line per storage block.
    const blocks = text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));
    return {
      values: blocks.flatMap(({ values }) => values),
      timestamps: blocks.flatMap(({ timestamps }) => timestamps),
    };
  }

  it('writes every number with its timestamp; a duplicate point is stored twice, which only the server can prevent', async () => {
    await store.ping();
    const points = Array.from({ length: 100 }, (_, n) =>
      point(n % 50, { temperature: (n % 50) + 0.5, seq: BigInt(n % 50) }),
    );
    expect(await store.write(points.slice(0, 50))).toEqual({ rejected: [] });
    expect(await store.write(points.slice(50))).toEqual({ rejected: [] });
    await eventually(async () => {
      const found = await exported('reading_temperature');
      expect(found.timestamps).toHaveLength(100);
      expect(new Set(found.timestamps)).toEqual(new Set(points.map(({ timeNs }) => Number(timeNs / 1_000_000n))));
      expect(new Set(found.values).size).toBe(50);
    });
  });

  it.each([
    ['/insert/0/influx', 'HTTP 400: unsupported path requested: "/insert/0/influx/write"'],
    ['/api/v1', 'HTTP 400: cannot decompress'],
    ['/vmui', 'HTTP 404'],
  ])('takes the wrong path %s for a configuration error', async (path, cause) => {
    const config = storeTargetSchema.parse({ driver: 'victoriametrics', url: server.url + path });
    const astray = createStore(config, { clock: systemClock });
    await expect(astray.write([point(0, { v: 1 }), point(1, { v: 2 })])).rejects.toMatchObject({
      code: 'STORE_MISCONFIGURED',
      message: expect.stringContaining(cause),
    });
    await astray.close();
  });

  it('rejects only the line that is too long', async () => {
    const wide = Object.fromEntries(Array.from({ length: 50_000 }, (_, n) => [`field${n}`, n]));
    const points = [point(0, { v: 1 }), point(1, wide), point(2, { v: 3 })];
    expect(await store.write(points)).toEqual({
      rejected: [{ index: 1, reason: expect.stringContaining('too long line') }],
    });
  });

  it('is not queried', async () => {
    expect(codeOf(await store.query('SHOW DATABASES').catch((error: unknown) => error))).toBe('QUERY_UNSUPPORTED');
  });
});

describeWithPeers('the driver contract', ['victoria-metrics'], () => {
  describe.each<[Rewrites, string[]]>([
    ['keeps-both', []],
    ['overwrites', ['-dedup.minScrapeInterval=1ms']],
  ])('victoria-metrics that %s', (rewrites, flags) => {
    let server: TestServer;
    const opened: TimeSeriesStore[] = [];
    const config = (): StoreConfig => storeTargetSchema.parse({ driver: 'victoriametrics', url: server.url });

    beforeAll(async () => {
      server = await startVictoriaMetrics(...flags);
    });
    afterEach(async () => {
      await Promise.all(opened.splice(0).map((store) => store.close()));
    });
    afterAll(() => server?.stop());

    writtenStoreTests({
      config,
      open(changes) {
        const store = createStore({ ...config(), ...changes }, { clock: systemClock });
        opened.push(store);
        return store;
      },
      isAsked: false,
      rewrites,
    });
  });
});
