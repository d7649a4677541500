import { afterEach, describe, expect, it } from 'vitest';
import { Authenticator, basicAuthHeader, hashPassword } from '../../../core/auth/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { type ShardsView, shardsViewSchema } from '../../../core/protocol/index.ts';
import { createApi, type ShardsApi } from '../../../gateway/api/index.ts';
import { loneConsensus } from '../../support/lone-consensus.ts';

const passwordHash = hashPassword('right');
let api: ReturnType<typeof createApi>;
const set: [string, number][] = [];

const VIEW: ShardsView = {
  gateway: 'g1',
  epoch: 3,
  term: 2,
  members: ['g1', 'g2'],
  weights: { g1: { set: 1, factor: 1 }, g2: { set: 0.5, factor: 0.9 } },
  shards: [{ shard: 0, owner: 'g1', standBy: 'g2', next: 'g2' }],
};
const service: ShardsApi = {
  view: () => VIEW,
  setWeight: async (gateway, weight) => {
    set.push([gateway, weight]);
  },
};

async function start(shards?: ShardsApi): Promise<void> {
  const hash = await passwordHash;
  const accounts = (['operator', 'reader'] as const).map((role) => ({ username: role, passwordHash: hash, role }));
  api = createApi({
    authenticator: new Authenticator({ accounts, siteKey: 'a site key of some length', clock: new VirtualClock() }),
    status: () => Promise.reject(new Error('not asked')),
    health: () => ({ id: 'g', brokerUp: true, storeUp: true }),
    devices: () => [],
    device: () => undefined,
    agreement: loneConsensus(),
    clock: new VirtualClock(),
    shards,
  });
}
afterEach(() => api.close());

const as = (username: string) => ({ authorization: basicAuthHeader(username, 'right') });
const weigh = (gateway: string, payload: object, username = 'operator') =>
  api.inject({ method: 'POST', url: `/shards/weights/${gateway}`, headers: as(username), payload });

describe('the shards in the API of a gateway', () => {
  it('are visible to readers, not to anonymous users', async () => {
    await start(service);
    const { statusCode } = await api.inject('/shards');
    expect(statusCode).toBe(401);
    const told = (await api.inject({ url: '/shards', headers: as('reader') })).json();
    expect(shardsViewSchema.parse(told)).toEqual(VIEW);
  });

  it('are weighted by operators only, within limits, for existing gateways', async () => {
    await start(service);
    expect((await weigh('g2', { weight: 0.5 })).json()).toEqual({ gateway: 'g2', weight: 0.5 });
    expect(set).toEqual([['g2', 0.5]]);
    expect((await weigh('g2', { weight: 1 }, 'reader')).json()).toMatchObject({ code: 'OPERATOR_REQUIRED' });
    for (const [gateway, body] of [
      ['g2', { weight: -1 }],
      ['g2', { weight: 101 }],
      ['g2', { weight: 1, more: 1 }],
      ['g9', { weight: 1 }],
    ] as const) {
      expect((await weigh(gateway, body)).json()).toMatchObject({
        code: gateway === 'g9' ? 'COORDINATION_REJECTED' : 'REQUEST_INVALID',
      });
    }
    expect(set).toHaveLength(1);
  });
});
