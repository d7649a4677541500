import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { eventually } from '../support/eventually.ts';
import { runFleet } from '../support/fleet-account.ts';
import { freeze } from '../support/freeze.ts';
import { lattice } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { SeparateParts } from './separate-parts.ts';

/*
 * Three stores share a mesh's data, and one loses its disk while readings flow. Queries must be unaffected, and the store must
 * recover its data.
 */
const DAY_S = 86_400;
const HISTORY = 2_000;
let mesh: SeparateParts;
let stopFleet: () => Promise<number>;

beforeAll(async () => {
  mesh = await SeparateParts.prepare();
  await mesh.startAll({ brokers: 1, gateways: 1, stores: 3 }, { asProcess: 'store-2' });
  stopFleet = runFleet(mesh, 'fleet');
});
afterAll(async () => {
  await stopFleet?.();
  await mesh?.destroy();
});

const authorization = (): string => basicAuthHeader(mesh.endpoints.username, mesh.endpoints.password);
const storeUrl = (at: number): string => mesh.endpoints.stores?.[at]?.url as string;

async function countOf(measurement: string, own?: number): Promise<number> {
  const statement = `SELECT count("seq") FROM "${measurement}"`;
  if (own === undefined) return Number((await queryStore(mesh.endpoints, statement))[0]?.values[0]?.[1] ?? 0);
  const parameters = new URLSearchParams({ q: statement, db: 'lattice', own: 'true' });
  const response = await fetch(`${storeUrl(own)}/query?${parameters}`, { headers: { authorization: authorization() } });
  const { results } = (await response.json()) as { results: { series?: { values: number[][] }[] }[] };
  return results[0]?.series?.[0]?.values[0]?.[1] ?? 0;
}

it('readings are distributed, as is history written to any store', async () => {
  await patiently(async () => expect(await countOf('reading')).toBeGreaterThan(100));
  const startS = Math.floor(Date.now() / 1_000) - 3 * DAY_S;
  const lines = Array.from({ length: HISTORY }, (_, n) => `history,device=d${n % 50} seq=${n}i ${startS + n}`).join(
    '\n',
  );
  const url = `${storeUrl(1)}/write?db=lattice&precision=s`;
  const response = await fetch(url, { method: 'POST', body: lines, headers: { authorization: authorization() } });
  expect(response.status).toBe(204);
  const own = await Promise.all([0, 1, 2].map((at) => countOf('history', at)));
  expect(own.reduce((sum, count) => sum + count, 0)).toBe(2 * HISTORY);
  expect(Math.max(...own)).toBeLessThan(HISTORY);
  expect(await countOf('history')).toBe(HISTORY);
});

it('one loses its disk: query results are complete, and it is repaired from the others', async () => {
  const before = await countOf('history', 1);
  await freeze(mesh.pidOf('store-2'));
  expect(await countOf('history')).toBe(HISTORY);
  rmSync(join(mesh.dataDir, 'store-2'), { recursive: true });
  await mesh.end('store-2');
  await mesh.start('store-2');
  await eventually(async () => expect(await countOf('history', 1)).toBe(0));
  await patiently(async () => {
    // Ignore the exit code: the command is refused while a scheduled run is in progress, which repairs the store just as well.
    await lattice('jobs', 'run', 'repair', '--data', mesh.dataDir);
    expect(await countOf('history', 1)).toBe(before);
  });
  expect(await countOf('history')).toBe(HISTORY);
  const status = await lattice('status', '--data', mesh.dataDir);
  expect(status.stdout).toMatch(
    /Repair {3}embedded store(-3)?\/lattice → embedded store-2\/lattice: \d+ of \d+ windows differed/,
  );
});

it('the delivery accounting balances', async () => {
  await patiently(async () => {
    const { code, stdout } = await lattice('status', '--json', '--data', mesh.dataDir);
    const { account, storeLacks } = JSON.parse(stdout);
    expect({ code, ...account, storeLacks }).toMatchObject({
      code: 0,
      missing: 0,
      lost: 0,
      rejected: 0,
      storeLacks: 0,
    });
  });
});
