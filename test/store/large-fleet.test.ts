import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { limitedQueries } from '../../cli/clients/limited-queries.ts';
import { largeStore } from '../../cli/clients/store-size.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import type { MeasurementRecord } from '../../store/engine/catalogue/index.ts';
import { SeriesRecord } from '../../store/engine/catalogue/records.ts';
import { ChunkFile } from '../../store/engine/chunks/index.ts';
import { ask, PASSWORD, startEmbedded, type TestServer, USERNAME } from './servers.ts';

const DEVICES = 1_200;
let server: TestServer;

function post(path: string, body = ''): Promise<Response> {
  const headers = { authorization: basicAuthHeader(USERNAME, PASSWORD), 'content-type': 'text/plain' };
  return fetch(server.url + path, { method: 'POST', headers, body });
}

beforeAll(async () => {
  server = await startEmbedded({ limits: { seriesMax: 1_501, cacheBytesMax: 0, queryPointsMax: DEVICES } });
  const lines = Array.from({ length: DEVICES }, (_, at) => `reading,device=d${(at * 487) % DEVICES},site=test v=1`);
  await post('/write?db=lattice', lines.join('\n'));
  await post('/store/compact');
});
afterAll(() => server.stop());

test('a count decodes each chunk once, in whatever order the devices first reported', async () => {
  const read = vi.spyOn(ChunkFile.prototype, 'read');
  const response = await ask(server.url, { db: 'lattice', q: 'SELECT count(v) FROM reading' });
  expect(JSON.stringify(response)).toContain(`,${DEVICES}]`);
  expect(read.mock.calls.flat()).toEqual([0, 1, 2, 3, 4]);
  read.mockRestore();
});

test('status learns of the series limit from 80% of it', async () => {
  const endpoints = { store: { url: server.url }, username: USERNAME, password: PASSWORD } as Endpoints;
  expect((await limitedQueries(endpoints)).series).toBeUndefined();
  await post('/write?db=lattice', 'other v=1');
  expect((await limitedQueries(endpoints)).series).toEqual({ used: 1_201, max: 1_501 });
});

test('status gets the size of a store beyond the scan limit without reading a chunk', async () => {
  const endpoints = { store: { url: server.url, db: 'lattice' }, username: USERNAME, password: PASSWORD } as Endpoints;
  expect(await largeStore(endpoints)).toBeUndefined();
  await post('/write?db=lattice', 'reading,device=d0,site=test v=1 2');
  const read = vi.spyOn(ChunkFile.prototype, 'read');
  expect(await largeStore(endpoints)).toEqual({ rows: DEVICES + 1, canScan: false });
  expect(read).not.toHaveBeenCalled();
  read.mockRestore();
});

test.each(['m', 'a=b,ab=1,b=a', 'm,a=x\\,b\\=y', 'm,a=é,ba=2'])('unparsed tags read like parsed ones: %s', (key) => {
  const [first, late] = [0, 1_000_000].map((id) => {
    const { tags } = new SeriesRecord({} as MeasurementRecord, id, key);
    return [[...tags], ['', 'a', 'b', 'ab', 'ba', 'm'].map((name) => [tags.get(name), tags.has(name)])];
  });
  expect(late).toEqual(first);
});
