import { afterEach, beforeEach, expect, it } from 'vitest';
import { Authenticator, basicAuthHeader, hashPassword } from '../../../core/auth/index.ts';
import { type ErrorCode, LatticeError } from '../../../core/base/errors/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { ShadowDocument } from '../../../core/protocol/index.ts';
import { createApi } from '../../../gateway/api/index.ts';
import { loneConsensus } from '../../support/lone-consensus.ts';
import { nestedArrays } from '../../support/nested.ts';

const passwordHash = hashPassword('right');
const shadow: ShadowDocument = { state: { desired: { on: true } }, metadata: {}, version: 3, timestamp: 1 };
const url = '/devices/home/lamp/shadow';
let api: ReturnType<typeof createApi>;
let asked: unknown[][];
let failure: LatticeError | undefined;

beforeEach(async () => {
  asked = [];
  failure = undefined;
  const hash = await passwordHash;
  const accounts = (['operator', 'reader'] as const).map((role) => ({ username: role, passwordHash: hash, role }));
  const answer = async (...given: unknown[]): Promise<ShadowDocument> => {
    if (failure !== undefined) throw failure;
    asked.push(given);
    return shadow;
  };
  api = createApi({
    authenticator: new Authenticator({ accounts, siteKey: 'a site key of some length', clock: new VirtualClock() }),
    status: () => Promise.reject(new Error('not asked')),
    health: () => ({ id: 'g', brokerUp: true, storeUp: true }),
    devices: () => [],
    device: () => undefined,
    agreement: loneConsensus(),
    clock: new VirtualClock(),
    shadows: { get: (_site, device) => (device === 'lamp' ? shadow : undefined), desire: answer, settle: answer },
  });
});
afterEach(() => api.close());

const as = (username: string) => ({ authorization: basicAuthHeader(username, 'right') });
const post = (payload: object, { path = '', username = 'operator' } = {}) =>
  api.inject({ method: 'POST', url: `${url}${path}`, headers: as(username), payload });

it('shows a shadow to readers, and takes changes from operators alone', async () => {
  expect((await api.inject({ url, headers: as('reader') })).json()).toEqual(shadow);
  const unknown = await api.inject({ url: url.replace('lamp', 'fan'), headers: as('reader') });
  expect([unknown.statusCode, unknown.json().code]).toEqual([404, 'SHADOW_UNKNOWN']);
  const request = { state: { desired: { on: null } }, version: 3, clientToken: 'mine' };
  expect((await post(request)).json()).toEqual({ ...shadow, clientToken: 'mine' });
  expect((await post({ setting: 'on', value: false }, { path: '/settle' })).json()).toEqual(shadow);
  expect(asked).toEqual([
    ['home', 'lamp', request, 'operator'],
    ['home', 'lamp', 'on', false, 'operator'],
  ]);
  for (const path of ['', '/settle']) expect((await post(request, { path, username: 'reader' })).statusCode).toBe(403);
  expect((await api.inject({ url })).statusCode).toBe(401);
  expect(asked).toHaveLength(2);
});

it.each([
  ['no state', {}],
  ['a state that is none', { state: { desired: 1 } }],
  ['a section that there is not', { state: { wanted: {} } }],
  ['a token that is too long', { state: { desired: { a: 1 } }, clientToken: 'x'.repeat(65) }],
  ['a version that is none', { state: { desired: { a: 1 } }, version: -1 }],
])('refuses %s', async (_what, payload) => {
  const answer = await post(payload);
  expect([answer.statusCode, answer.json().code]).toEqual([400, 'SHADOW_INVALID']);
  expect(asked).toEqual([]);
});

it.each<[ErrorCode, number]>([
  ['SHADOW_VERSION', 409],
  ['TRANSACTION_IN_DOUBT', 503],
  ['INTERNAL', 500],
])('answers %s with %i', async (code, status) => {
  failure = new LatticeError(code, 'this is why');
  const answer = await post({ state: { desired: { a: 1 } } });
  expect([answer.statusCode, answer.json().code]).toEqual([status, code]);
});

it('refuses what is too large', async () => {
  expect((await post({ state: { desired: { a: 'x'.repeat(9_000) } } })).statusCode).toBe(413);
});

it.each([
  [url, `{"state":{"desired":{"a":${nestedArrays(3_900)}}}}`, 'SHADOW_INVALID'],
  [`${url}/settle`, `{"setting":"a","value":${nestedArrays(3_900)}}`, 'SHADOW_INVALID'],
  ['/time/set', nestedArrays(30_000), 'NESTING_TOO_DEEP'],
])('refuses a deeply nested body at %s', async (path, payload, code) => {
  const headers = { ...as('operator'), 'content-type': 'application/json' };
  const answer = await api.inject({ method: 'POST', url: path, headers, payload });
  expect([answer.statusCode, answer.json().code, asked]).toEqual([400, code, []]);
});

it("names the manual's page only in the remedy", async () => {
  failure = new LatticeError('ETCD_UNAVAILABLE', 'this is why');
  const headers = { ...as('operator'), 'content-type': 'application/json' };
  const nested = await api.inject({ method: 'POST', url: '/time/set', headers, payload: nestedArrays(100) });
  const rest = { code: expect.any(String), what: expect.any(String), detail: expect.any(String) };
  expect([nested.json(), (await post({ state: { desired: { a: 1 } } })).json()]).toEqual([
    { ...rest, remedy: 'Flatten the value; see docs/reference/limits.md.' },
    { ...rest, remedy: 'Check its URLs, certificates and credentials; see docs/coordination.md.' },
  ]);
});
