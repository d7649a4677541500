import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  consoleCredentials,
  DELEGATION_HEADER,
  type Delegation,
  type KeySource,
  signDelegation,
} from '../../../core/auth/index.ts';
import { gatewayRequest } from '../../../core/gateway-client/index.ts';
import { readSecrets } from '../../../core/local-mesh/index.ts';
import type { AuditEntry } from '../../../gateway/cluster/audit-log/index.ts';
import { eventually } from '../../support/eventually.ts';
import { lattice, TestMesh } from '../../support/mesh.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../support/session.ts';

const POLL = { timeout: 20_000, interval: 200 };
const DEVICES = '/api/gateway/devices/home';
const DISCARD = '/api/gateway/dead-letters/discard';

let mesh: TestMesh;
let link: ConsoleSession;
let ada: ConsoleSession;
let bob: ConsoleSession;

async function cli(...args: string[]) {
  const { code, stdout, stderr } = await lattice(...args, '--data', mesh.dataDir, '--json');
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

async function addUser(username: string, role: string): Promise<ConsoleSession> {
  const { password } = await cli('user', 'add', username, '--role', role);
  return eventually(() => logIn(mesh, { username, password }));
}

async function audited(act: string): Promise<AuditEntry['details'][]> {
  const lines: string = (await link.send('GET', '/api/gateway/v1/coordination/ledger')).body;
  const entries = lines
    .trim()
    .split('\n')
    .map((line): AuditEntry => JSON.parse(line));
  return entries.filter((entry) => entry.act === act).map(({ details }) => details);
}

beforeAll(async () => {
  mesh = await TestMesh.prepare();
  mesh.command = 'serve';
  await mesh.up();
  link = await logIn(mesh);
  ada = await addUser('ada', 'operator');
  bob = await addUser('bob', 'reader');
}, 120_000);

afterAll(() => mesh?.destroy());

describe('the console acts as its user', () => {
  it('names the user and the role', async () => {
    expect((await link.send('GET', '/api/session')).body).toMatchObject({ username: 'login link', role: 'operator' });
    expect((await bob.send('GET', '/api/session')).body).toMatchObject({ username: 'bob', role: 'reader' });
  });

  it('forwards to the gateway that is named, or to any', async () => {
    expect((await bob.send('GET', '/api/gateway/status')).body.id).toBe('gateway-1');
    expect((await bob.send('GET', '/api/gateway/dead-letters?gateway=gateway-1&limit=5')).body.total).toBe(0);
    expect((await bob.send('GET', '/api/gateway/status?gateway=nobody')).status).toBe(400);
    expect(await bob.send('GET', `${DEVICES}/nobody`)).toMatchObject({ status: 404, body: { code: 'NOT_FOUND' } });
  });

  it("enters changes in the audit log under the user's name", async () => {
    expect(await ada.send('POST', DISCARD, { ids: [7] })).toEqual({ status: 200, body: { discarded: 0 } });
    expect(await audited('dead-letter.discard')).toEqual([{ ids: [7], count: 1, by: 'ada', via: 'console' }]);
    expect((await link.send('POST', '/api/gateway/rollouts/9/halt', {})).status).toBe(404);
    expect(await audited('rollout.halt.failed')).toMatchObject([{ code: 'ROLLOUT_UNKNOWN', by: 'login link' }]);
    const shadow = await ada.send('POST', `${DEVICES}/pump/shadow`, { state: { desired: { rpm: 900 } } });
    expect(shadow.body.state.desired).toEqual({ rpm: 900 });
    expect(await audited('fleet.desired.set')).toMatchObject([{ by: 'ada' }]);
  });

  it('lets a reader change nothing', async () => {
    for (const path of [DISCARD, `${DEVICES}/pump/shadow`]) {
      const { status, body } = await bob.send('POST', path, { ids: 'all' });
      expect([path, status, body.code]).toEqual([path, 403, 'OPERATOR_REQUIRED']);
    }
  });

  it("refuses a change without the session's token, or from another origin", async () => {
    const { cookie, csrfToken } = ada;
    for (const headers of [
      { cookie },
      { cookie, 'x-csrf-token': link.csrfToken },
      { cookie, 'x-csrf-token': csrfToken, origin: 'http://localhost:1' },
    ]) {
      const response = await gatewayRequest(consoleUrlOf(mesh) + DISCARD, { headers, body: { ids: 'all' } });
      expect([response.status, (await response.json()).code]).toEqual([403, 'REFUSED_FOR_SAFETY']);
    }
  });

  it("reaches none of the site's secrets, whether the console or the gateway is asked", async () => {
    const credentials = consoleCredentials({ siteKey: readSecrets(mesh.dataDir)?.siteKey as string });
    const direct = async (url: string, user?: Delegation, keys: KeySource = { credentials }): Promise<number> => {
      const headers = user && { [DELEGATION_HEADER]: signDelegation(keys, user, { method: 'POST', url }) };
      const request = { account: credentials, headers: headers ?? {}, body: { ids: 'all' } };
      return (await gatewayRequest(mesh.endpoints.gateways[0]?.http + url, request)).status;
    };
    const operator = { username: 'ada', role: 'operator', isLocal: true } as const;
    for (const route of ['snapshot', 'key/rotate', 'signatures', 'device-passwords', 'accounts', 'authors']) {
      const url = `/v1/admin/${route}`;
      const statuses = [(await ada.send('POST', `/api/gateway${url}`, {})).status, await direct(url, operator)];
      expect([route, ...statuses]).toEqual([route, 403, 403]);
    }
    expect((await ada.send('GET', '/api/gateway/v1/admin/accounts')).status).toBe(403);
    const url = '/dead-letters/replay';
    expect(await direct(url, operator)).toBe(200);
    expect(await direct(url)).toBe(403);
    expect(await direct(url, { ...operator, username: 'bob' })).toBe(403);
    expect(await direct(url, { ...operator, username: 'nobody' })).toBe(403);
    expect(await direct(url, operator, { credentials: { ...credentials, sessionKey: credentials.password } })).toBe(
      403,
    );
  });
});

describe('a session follows its account', () => {
  it('loses its rights when the user is demoted, and ends when the user is removed', async () => {
    const accounts = `${mesh.endpoints.gateways[0]?.http}/v1/admin/accounts`;
    const { records } = await (await gatewayRequest(accounts, { account: mesh.endpoints })).json();
    const record = { ...Object.fromEntries(records)['ada'], role: 'reader', updatedMs: Date.now() };
    await gatewayRequest(accounts, { account: mesh.endpoints, body: { name: 'ada', record } });
    await expect.poll(async () => (await ada.send('GET', '/api/session')).body.role, POLL).toBe('reader');
    expect((await ada.send('POST', DISCARD, { ids: 'all' })).body.code).toBe('OPERATOR_REQUIRED');
    await cli('user', 'remove', 'ada', '--yes');
    await expect.poll(async () => (await ada.send('GET', '/api/gateway/status')).status, POLL).toBe(401);
  });
});
