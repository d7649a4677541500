import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { extractData } from '../../../compatibility/releases.ts';
import { HISTORY, rows } from '../../../compatibility/serve-scenario.ts';
import { eventually } from '../../../support/eventually.ts';
import { HOUR_MS, YEAR_MS } from '../../../support/fake-clock.ts';
import { TestClock, TestNode } from '../../../support/in-process/index.ts';
import { lattice } from '../../../support/mesh.ts';
import { sweep } from '../../../support/tier.ts';

const DAY_MS = 24 * HOUR_MS;
const STEP_MS = 300_000;
const END_MS = Math.floor(Date.now() / HOUR_MS) * HOUR_MS - 2 * HOUR_MS;
const DENSE_YEAR = Array.from({ length: YEAR_MS / STEP_MS }, (_, at) => END_MS - YEAR_MS + at * STEP_MS);
const YEAR = DENSE_YEAR.filter((atMs, at) => at % sweep(2_000, 1) === 0 || atMs >= END_MS - DAY_MS);

let node: TestNode;
let clock: TestClock;

beforeAll(() => {
  clock = TestClock.install();
});
afterAll(() => clock.uninstall());

async function send(url: string, body?: string): Promise<Response> {
  const headers = { authorization: basicAuthHeader(node.endpoints.username, node.endpoints.password) };
  return fetch(url, { headers, ...(body !== undefined && { method: 'POST', body }) });
}

async function write(lines: readonly string[], policy = ''): Promise<void> {
  const response = await send(
    `${node.endpoints.store.url}/write?db=lattice&precision=ms&rp=${policy}`,
    lines.join('\n'),
  );
  expect(await response.text()).toBe('');
}

async function change(q: string): Promise<void> {
  const response = await send(`${node.endpoints.store.url}/query?${new URLSearchParams({ db: 'lattice', q })}`, '');
  expect(await response.json()).toEqual({ results: [{ statement_id: 0 }] });
}

/** Runs a job through the gateway's API, which is faster than the CLI. Retries while a scheduled run is active. */
async function runJob(name: string): Promise<{ outcome: string; detail: string }> {
  const { http } = node.endpoints.gateways[0]!;
  const startedAtMs = await eventually(
    async () => {
      const response = await send(`${http}/jobs/${name}/run`, '');
      expect(response.ok).toBe(true);
      return ((await response.json()) as { startedAtMs: number }).startedAtMs;
    },
    120_000,
    200,
  );
  return eventually(
    async () => {
      const { jobs } = (await (await send(`${http}/jobs`)).json()) as { jobs: { name: string; last?: never }[] };
      const last = jobs.find((job) => job.name === name)?.last as unknown as {
        startedAtMs: number;
        outcome: string;
        detail: string;
      };
      expect(last.startedAtMs).toBe(startedAtMs);
      return last;
    },
    120_000,
    100,
  );
}

async function restart(settings: object): Promise<void> {
  await node.interrupt();
  // Schedule the jobs for 29 February, so that only the test runs them.
  node.configure({ gateway: { jobs: { rollups: '0 0 29 2 *', retention: '0 0 29 2 *' }, ...settings } });
  await node.up();
}

const number = async (query: string): Promise<unknown> => (await rows(node, query))[0]?.[1] ?? 0;
const raw = (device: string) => number(`SELECT count(temperature) FROM reading WHERE device = '${device}'`);
const rolledUp = (device: string) =>
  Promise.all(
    ['1m', '1h'].map((level) =>
      number(`SELECT sum(temperature_count) FROM "${level}".reading WHERE device = '${device}'`),
    ),
  );
const duration = async (): Promise<unknown> => (await rows(node, 'SHOW RETENTION POLICIES'))[0]?.[1];

describe('retention under lattice serve', () => {
  beforeAll(async () => {
    node = await TestNode.prepare();
    await restart({});
  });
  afterAll(() => node.destroy());

  async function importFile(device: string, times: readonly number[]): Promise<void> {
    const file = join(node.dataDir, `${device}.lp`);
    writeFileSync(
      file,
      times.map((atMs) => `reading,device=${device},site=home temperature=4 ${atMs}000000\n`).join(''),
    );
    expect(await lattice('store', 'import', file, '--data', node.dataDir)).toMatchObject({ code: 0 });
  }

  it('rolls up an imported year before it deletes any of it', async () => {
    await runJob('rollups');
    await importFile('cellar', YEAR);
    await restart({ retention: { readingsDays: 90 } });
    const kept = (): number => YEAR.filter((atMs) => atMs >= Date.now() - 90 * DAY_MS).length;
    const most = kept() + 1;
    expect(await runJob('retention')).toMatchObject({ detail: 'readings are kept for 90 days from now on' });
    expect(await raw('cellar')).toBeLessThanOrEqual(most);
    expect(await raw('cellar')).toBeGreaterThanOrEqual(kept());
    expect(await rolledUp('cellar')).toEqual([YEAR.length, YEAR.length]);
  });

  it('puts an import that is older than the retention into the rollups, once', async () => {
    for (const _ of ['first', 'again']) {
      await importFile('shed', DENSE_YEAR.slice(0, 1_000));
      await runJob('rollups');
      expect([await raw('shed'), ...(await rolledUp('shed'))]).toEqual([0, 1_000, 1_000]);
    }
  });

  it('follows a direct write and a delete', async () => {
    await write([`reading,device=cellar,site=home temperature=9 ${END_MS - 1}`]);
    await change(`DELETE FROM reading WHERE time > ${END_MS - 5 * HOUR_MS}ms AND time < ${END_MS - 2.5 * HOUR_MS}ms`);
    await runJob('rollups');
    expect(await rolledUp('cellar')).toEqual([YEAR.length - 28, YEAR.length - 28]);
  });

  it('rolls up 1,003 devices with 1,733 different fields [full]', async () => {
    const lines = Array.from({ length: 1_070 }, (_, at) => {
      const fields = [at, at + 1_070].filter((field) => field < 1_733).map((field) => `f${field}=${field}`);
      return `reading,device=d${at % 1_003},site=home ${fields.join()} ${END_MS - HOUR_MS + at}`;
    });
    await write(lines);
    expect(await runJob('rollups')).toMatchObject({ detail: '1003 minute rollups, 1003 hour rollups' });
    expect(await rows(node, `SELECT f1732_max, f662_count FROM "1h".reading WHERE device = 'd662'`)).toEqual([
      [END_MS - HOUR_MS, 1_732, 1],
    ]);
  });

  it('deletes nothing after a boot a year ahead', async () => {
    const recent = `SELECT count(temperature) FROM reading WHERE time > ${END_MS - 89 * DAY_MS}ms`;
    const before = await number(recent);
    await node.interrupt();
    clock.setWallMs(Date.now() + YEAR_MS);
    await restart({ retention: { readingsDays: 90 } });
    for (const job of ['rollups', 'retention']) expect(await runJob(job)).toMatchObject({ outcome: 'succeeded' });
    expect((await send(`${node.endpoints.store.url}/store/compact`, '')).status).toBe(200);
    expect(await number(recent)).toBe(before);
    expect(before).toBeGreaterThan(sweep(260, 25_000));
  });

  it('ends when the setting is removed', async () => {
    expect(await duration()).toBe('2160h0m0s');
    await node.interrupt();
    clock.setWallMs(Date.now() - YEAR_MS);
    await restart({});
    await runJob('rollups');
    expect(await duration()).toBe('0s');
  });
});

// Uses a fresh node, since the previous suite's node holds a year of history, which would make DROP SERIES and `doctor` slow.
describe('a node with little history', () => {
  beforeAll(async () => {
    node = await TestNode.prepare();
    await restart({ retention: { readingsDays: 90 } });
    await write([`reading,device=cellar,site=home temperature=4 ${END_MS - HOUR_MS}`]);
    await runJob('rollups');
  });
  afterAll(() => node.destroy());

  it('is unhealthy while a job keeps failing', async () => {
    await write([`reading,device=odd,site=home level_sum="text" ${END_MS - HOUR_MS}`], '1m');
    await write([`reading,device=odd,site=home level=1 ${END_MS - HOUR_MS}`]);
    for (const _ of [1, 2, 3]) expect(await runJob('rollups')).toMatchObject({ outcome: 'failed' });
    const named = expect.stringMatching(/The job rollups has failed \d+ times in a row: .*field type conflict/);
    for (const command of ['status', 'doctor']) {
      expect(await lattice(command, '--data', node.dataDir)).toMatchObject({ code: 1, stdout: named });
    }
    expect((await send(`${node.endpoints.gateways[0]!.http}/health`)).status).toBe(200);
    await change(`DROP SERIES FROM reading WHERE device = 'odd'`);
    expect(await runJob('rollups')).toMatchObject({ outcome: 'succeeded' });
    expect(await lattice('status', '--data', node.dataDir)).toMatchObject({ code: 0 });
  });
});

describe('a folder of 0.2.0', () => {
  beforeAll(async () => {
    node = await TestNode.prepare();
    extractData('0.2.0', node.dataDir, 'serve.tar.gz');
    await restart({ retention: { readingsDays: 30 } });
  });
  afterAll(() => node.destroy());

  it('gets rollups for its import before retention applies', async () => {
    await eventually(
      async () => expect((await runJob('retention')).detail).toContain('kept for 30 days'),
      120_000,
      500,
    );
    expect(await rolledUp('cellar')).toEqual([HISTORY.length, HISTORY.length]);
  });
});
