import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { InfluxDB, Point } from '@influxdata/influxdb-client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { basicAuthHeader, hashPassword, loginPassword } from '../../../core/auth/index.ts';
import { describeWithPeers } from '../../support/peers.ts';
import {
  ask,
  PASSWORD,
  SITE_KEY,
  sendLines,
  startEmbedded,
  type TestServer,
  tempFolder,
  USERNAME,
} from '../servers.ts';

const TOKEN = `${USERNAME}:${PASSWORD}`;
const CONSOLE_TOKEN = `c1:${loginPassword(SITE_KEY, 'console', 'c1')}`;

let server: TestServer;

beforeAll(async () => {
  server = await startEmbedded({ database: 'db' });
});
afterAll(() => server.stop());

async function rowsOf(q: string): Promise<unknown[][]> {
  const { text } = await ask(server.url, { q, db: 'db', epoch: 'ns' });
  return JSON.parse(text).results[0].series?.[0].values ?? [];
}

function post(path: string, body: string, token = TOKEN, url = server.url): Promise<Response> {
  return fetch(`${url}${path}`, { method: 'POST', body, headers: { authorization: `Token ${token}` } });
}

describe('headers', () => {
  test.each(['', 'text', ';', 'text/plain;;', 'application/json'])('Content-Type %j is ignored', async (type) => {
    const headers = { 'content-type': type };
    // Compress the body, so that the write fast path leaves the request to the HTTP server.
    const written = await sendLines(server.url, 'db', gzipSync('typed v=1 1'), {
      ...headers,
      'content-encoding': 'GZIP',
    });
    expect(written).toEqual({ status: 204, text: '' });
    for (const path of ['/query?q=SHOW+DATABASES', '/store/check']) {
      const init = { method: 'POST', headers: { ...headers, authorization: `Token ${TOKEN}` } };
      expect((await fetch(`${server.url}${path}`, init)).status).toBe(200);
    }
  });

  test('an empty Content-Encoding is none, and a form is recognized in any case', async () => {
    expect((await sendLines(server.url, 'db', 'typed v=1 1', { 'content-encoding': '' })).status).toBe(204);
    const headers = { 'content-type': 'Application/X-WWW-Form-Urlencoded; charset=UTF-8' };
    expect((await ask(server.url, { q: 'SHOW DATABASES' }, 'POST', headers)).status).toBe(200);
  });

  test.each(['/write?db=db', '/api/v2/write?bucket=db'])(
    'a token has the permissions of its account on %s',
    async (path) => {
      const statuses: number[] = [];
      for (const token of [TOKEN, CONSOLE_TOKEN, `${USERNAME}:wrong`, 'no-colon']) {
        statuses.push((await post(path, 'token v=1 1', token)).status);
      }
      expect(statuses).toEqual([204, 403, 401, 401]);
    },
  );

  test("a token's password may have colons, and letters in UTF-8 or Latin-1", async () => {
    const accounts = [{ username: 'u', passwordHash: await hashPassword('grün:blau'), role: 'operator' }];
    const other = await startEmbedded({ database: 'db', accounts });
    try {
      for (const token of ['u:grün:blau', Buffer.from('u:grün:blau').toString('latin1')]) {
        expect((await post('/write?db=db', 'm v=1 1', token, other.url)).status).toBe(204);
      }
    } finally {
      await other.stop();
    }
  });
});

describe('/api/v2/write', () => {
  test('@influxdata/influxdb-client writes to a database and to a policy, plain and compressed', async () => {
    await ask(server.url, { q: 'CREATE RETENTION POLICY other ON db DURATION INF REPLICATION 1' });
    const client = new InfluxDB({ url: server.url, token: TOKEN });
    for (const [bucket, precision, gzipThreshold] of [
      ['db', 'ms', 1_000],
      ['db/other', 'us', 0],
    ] as const) {
      const writer = client.getWriteApi('any', bucket, precision, { gzipThreshold, maxRetries: 0 });
      writer.writePoint(new Point('v2').tag('host', 'a b').floatField('v', 1.5).timestamp(7));
      await writer.close();
    }
    expect(await rowsOf('SELECT * FROM v2')).toEqual([[7_000_000, 'a b', 1.5]]);
    expect(await rowsOf('SELECT * FROM other.v2')).toEqual([[7_000, 'a b', 1.5]]);
  });

  test.each([
    ['bucket=db&precision=h', 400, 'invalid precision "h" (use ns, us, ms or s)'],
    ['db=db', 404, 'bucket name "" is missing a slash; not in "database/retention-policy" format'],
    ['bucket=/autogen', 404, 'bucket name "/autogen" is in db/rp form but has an empty database'],
    ['bucket=nope', 404, 'database not found: "nope"'],
    ['bucket=db/nope', 500, 'retention policy not found: nope'],
  ])('%s is refused', async (query, status, error) => {
    const response = await post(`/api/v2/write?${query}`, 'refused v=1 1');
    expect([response.status, await response.json()]).toEqual([status, { error }]);
    expect(await rowsOf('SELECT * FROM refused')).toEqual([]);
  });
});

test('/metrics needs an account that may read, and counts points', async () => {
  const get = (authorization: string) => fetch(`${server.url}/metrics`, { headers: { authorization } });
  const counts = async (): Promise<number[]> => {
    const text = await (await get(`Token ${CONSOLE_TOKEN}`)).text();
    return ['points_written_total', 'points_dropped_total', 'series'].map((name) =>
      Number(new RegExp(`^lattice_store_${name} (\\d+)$`, 'm').exec(text)?.[1]),
    );
  };
  expect((await get('')).status).toBe(401);
  expect((await get(basicAuthHeader('d1', loginPassword(SITE_KEY, 'device', 'd1')))).status).toBe(401);
  const before = await counts();
  await sendLines(server.url, 'db', 'counted v=1 1\ncounted v=2 2\nbad\ncounted v=3 3');
  expect((await counts()).map((count, at) => count - (before[at] as number))).toEqual([3, 1, 1]);
});

describeWithPeers('the influx CLI', ['influx'], () => {
  async function influx(...args: string[]): Promise<string> {
    const { hostname, port } = new URL(server.url);
    const login = ['-host', hostname, '-port', port, '-username', USERNAME, '-password', PASSWORD];
    return (await promisify(execFile)('influx', [...login, ...args])).stdout;
  }

  test('inserts and selects', async () => {
    expect(await influx('-database', 'db', '-execute', 'INSERT cli,host=a v=1.5 7')).toBe('');
    const csv = await influx('-database', 'db', '-format', 'csv', '-execute', 'SELECT * FROM cli');
    expect(csv).toBe('name,time,host,v\ncli,7,a,1.5\n');
  });

  test('imports a file', async () => {
    const folder = tempFolder();
    try {
      const file = join(folder.path, 'export.txt');
      writeFileSync(file, '# DDL\nCREATE DATABASE imported\n# DML\n# CONTEXT-DATABASE: imported\nm v=1 1\nm v=2 2\n');
      await influx('-import', '-path', file, '-precision', 's');
      expect(await rowsOf('SELECT v FROM imported..m')).toEqual([
        [1e9, 1],
        [2e9, 2],
      ]);
    } finally {
      folder.remove();
    }
  });
});
