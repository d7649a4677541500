import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { codeOf } from '../../core/base/errors/index.ts';
import type { Point } from '../../core/protocol/index.ts';
import type { Rewrites, StoreConfig, TimeSeriesStore } from '../../gateway/outputs/index.ts';
import { FaultyProxy } from './proxy.ts';

/** A timeout that never fires, since it is longer than a test may run. */
const NEVER_MS = 600_000;

/** The fixture that the enclosing suite provides. */
export interface WrittenStore {
  config(): StoreConfig;
  /** Opens a driver on the same database with changed settings. It is closed after the test. */
  open(changes: Partial<StoreConfig>): TimeSeriesStore;
  /** Whether the store supports queries. */
  isAsked: boolean;
  /** Default: true. */
  isHttp?: boolean;
  /** How the server handles a duplicate point. */
  rewrites: Rewrites;
}

/** The contract of every driver that gateways write to, with or without query support. Call it inside a suite. */
export function writtenStoreTests({ config, open, isAsked, isHttp = true, rewrites }: WrittenStore): void {
  const nowNs = BigInt(Date.now()) * 1_000_000n;
  const point = (v: number): Point => ({
    measurement: 'written',
    tags: { device: 'd1' },
    fields: { v },
    timeNs: nowNs + BigInt(v) * 1_000_000n,
  });
  /** Makes each kind of call and returns their error codes. */
  const codesOf = (store: TimeSeriesStore): Promise<string[]> => {
    const calls = [store.write([point(1)]), store.ping(), ...(isAsked ? [store.query('SELECT v FROM written')] : [])];
    return Promise.all(calls.map((call) => (call as Promise<unknown>).then(() => 'answered', codeOf)));
  };
  const allOf = (code: string): string[] => Array.from({ length: isAsked ? 3 : 2 }, () => code);

  test('detects how duplicate points are handled', async () => {
    const store = open({});
    expect(await store.probe()).toBe(rewrites);
    if (isAsked) expect(await store.query('SHOW MEASUREMENTS WITH MEASUREMENT =~ /probe/')).toEqual([]);
  });

  test('an empty batch is stored without a request', async () => {
    const away = open({ url: 'http://127.0.0.1:9' });
    expect(await away.write([])).toEqual({ rejected: [] });
  });

  test('a server that is down is STORE_UNREACHABLE, and works at once when it is back', async () => {
    const proxy = new FaultyProxy(config().url);
    await proxy.start();
    const far = open({ url: proxy.url, timeoutMs: 2_000 });
    await far.ping();
    expect(await far.write([point(1)])).toEqual({ rejected: [] });
    await proxy.stop();
    for (let attempt = 0; attempt < 4; attempt++) expect(await codesOf(far)).toEqual(allOf('STORE_UNREACHABLE'));
    await proxy.start();
    expect(await far.write([point(3)])).toEqual({ rejected: [] });
    expect(await codesOf(far)).toEqual(allOf('answered'));
    await proxy.stop();
  });

  test('a server that hangs is STORE_UNREACHABLE within the time-out, and works at once when it is back', async () => {
    const proxy = new FaultyProxy(config().url);
    await proxy.start();
    const far = open({ url: proxy.url, timeoutMs: 2_000 });
    await far.ping();
    proxy.hang();
    // These calls have a long timeout and start first, so they would end first if the configured timeout were ignored.
    const patient = codesOf(open({ url: proxy.url, timeoutMs: NEVER_MS })).then(() => 'ended first');
    expect(await Promise.race([codesOf(far), patient])).toEqual(allOf('STORE_UNREACHABLE'));
    await proxy.stop();
    await proxy.start();
    expect(await far.write([point(2)])).toEqual({ rejected: [] });
    await proxy.stop();
  });

  if (isHttp)
    test('a server error is STORE_UNREACHABLE and rejects no points', async () => {
      let isIll = true;
      const server = createServer((request, response) => {
        request.resume();
        response.writeHead(isIll ? 503 : 204, { 'x-influxdb-version': '1.8.10' }).end();
      });
      server.listen(0, '127.0.0.1');
      await once(server, 'listening');
      const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
      const ill = open({ url, timeoutMs: 2_000 });
      for (let attempt = 0; attempt < 5; attempt++) {
        expect(codeOf(await ill.write([point(1)]).catch((error) => error))).toBe('STORE_UNREACHABLE');
      }
      isIll = false;
      expect(await ill.write([point(1)])).toEqual({ rejected: [] });
      server.closeAllConnections();
      server.close();
    });

  test('an aborted call ends at once', async () => {
    const proxy = new FaultyProxy(config().url);
    await proxy.start();
    proxy.hang();
    const far = open({ url: proxy.url, timeoutMs: NEVER_MS });
    const aborter = new AbortController();
    const write = far.write([point(1)], aborter.signal).catch((error) => error);
    aborter.abort();
    expect(codeOf(await write)).toBe('STORE_UNREACHABLE');
    expect(codeOf(await far.ping(AbortSignal.abort()).catch((error) => error))).toBe('STORE_UNREACHABLE');
    await proxy.stop();
  });

  test('close ends in-flight calls, and later calls fail', async () => {
    const proxy = new FaultyProxy(config().url);
    await proxy.start();
    proxy.hang();
    const far = open({ url: proxy.url, timeoutMs: NEVER_MS });
    const write = far.write([point(1)]).catch((error) => error);
    await far.close();
    expect(codeOf(await write)).toBe('STORE_UNREACHABLE');
    expect(await codesOf(far)).toEqual(allOf('STORE_UNREACHABLE'));
    await far.close();
    await proxy.stop();
  });
}
