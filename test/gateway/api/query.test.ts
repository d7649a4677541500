import { afterEach, expect, it } from 'vitest';
import { Authenticator, basicAuthHeader, hashPassword } from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { QueryAnswer } from '../../../core/operations/gateway.ts';
import { parseQuery } from '../../../core/protocol/fleet-query/parser.ts';
import { createApi } from '../../../gateway/api/index.ts';
import { loneConsensus } from '../../support/lone-consensus.ts';

let api: ReturnType<typeof createApi>;
afterEach(() => api.close());

const answer: QueryAnswer = { rows: [{ value: 3 }], omitted: 0, atMs: 1, relativeError: 0, sources: [] };

it('answers reader queries, with its state version', async () => {
  const asked: unknown[] = [];
  const accounts = [{ username: 'reader', passwordHash: await hashPassword('right'), role: 'reader' as const }];
  const clock = new VirtualClock();
  api = createApi({
    clock,
    authenticator: new Authenticator({ accounts, siteKey: 'a site key of some length', clock }),
    status: () => Promise.reject(new Error('not asked')),
    health: () => ({ id: 'g', brokerUp: true, storeUp: true }),
    devices: () => [],
    device: () => undefined,
    agreement: loneConsensus(),
    shared: { version: () => 'v1', reach: async () => {} },
    query: (text) => {
      asked.push(parseQuery(text).source);
      return answer;
    },
  });
  const get = (url: string) => api.inject({ url, headers: { authorization: basicAuthHeader('reader', 'right') } });
  const answered = await get(`/query?q=${encodeURIComponent('distinct(device) last 1h')}`);
  expect([answered.json(), answered.headers['lattice-version']]).toEqual([answer, 'v1']);
  expect(asked).toEqual([{ kind: 'distinct' }]);
  const wrong = await get('/query?q=mean(');
  expect([wrong.statusCode, wrong.json()]).toMatchObject([
    400,
    { code: 'QUERY_INVALID', detail: expect.stringContaining('At character 6 the query ends') },
  ]);
  expect((await get('/query')).statusCode).toBe(400);
  expect((await api.inject({ url: '/query?q=x' })).statusCode).toBe(401);
});
