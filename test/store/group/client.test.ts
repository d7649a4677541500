import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { codeOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { asFencedStore, createStore, type FencedStore, storeTargetSchema } from '../../../gateway/outputs/index.ts';
import { PASSWORD, USERNAME } from '../servers.ts';
import { startGroup, type TestGroup } from './stores.ts';

let group: TestGroup;
let store: FencedStore;
beforeAll(async () => {
  group = await startGroup(3);
  const members = group.urls.map((url, at) => ({ name: `s${at + 1}`, url }));
  const config = { url: group.urls[0], group: { members }, username: USERNAME, password: PASSWORD };
  store = asFencedStore(createStore(storeTargetSchema.parse(config), { clock: systemClock })) as FencedStore;
});
afterAll(async () => {
  await store?.close();
  await group?.stop();
});

const points = Array.from({ length: 30 }, (_, n): Point => {
  return { measurement: 'rollup', tags: { device: `d${n}` }, fields: { v: n }, timeNs: BigInt(n) };
});

describe('a group as the one store that a leader writes to', () => {
  it('fences an older leader out of all its stores, and has policies everywhere', async () => {
    await store.query('CREATE RETENTION POLICY "1m" ON lattice DURATION INF REPLICATION 1');
    const fence = (token: number) => ({ scope: 'site/leader', token });
    expect(await store.writeFenced(fence(2), points, { policy: '1m' })).toEqual({ rejected: [] });
    const late = store.writeFenced(fence(1), points, { policy: '1m' });
    expect(codeOf(await late.catch((error: unknown) => error))).toBe('FENCED');
    expect((await store.query('SELECT count(v) FROM "1m".rollup'))[0]?.values[0]?.[1]).toBe(30);
  });

  it('is exported as a whole by each of them', async () => {
    const authorization = basicAuthHeader(USERNAME, PASSWORD);
    for (const url of group.urls) {
      const response = await fetch(`${url}/store/export?db=lattice`, { headers: { authorization } });
      const lines = (await response.text()).split('\n').filter((line) => line.startsWith('rollup,'));
      expect(lines).toHaveLength(30);
    }
  });

  it('is queried through another store when the first is down', async () => {
    await group.servers[0]?.stop();
    expect((await store.query('SELECT sum(v) FROM "1m".rollup'))[0]?.values[0]?.[1]).toBe(435);
    expect(await store.write([{ ...(points[0] as Point), measurement: 'later' }])).toEqual({ rejected: [] });
  });
});
