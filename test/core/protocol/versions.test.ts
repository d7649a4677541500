import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Handshake } from '../../../broker/federation/wire/index.ts';
import { Authenticator, derivedPassword, loginPassword } from '../../../core/auth/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { callGateways, operation } from '../../../core/clients/gateway-client/index.ts';
import { HttpClient } from '../../../core/clients/store-client/index.ts';
import { PROTOCOL_HEADER, PROTOCOL_VERSION } from '../../../core/protocol/index.ts';
import { verdictOf } from '../../../core/protocol/verdict.ts';
import { hello, onHello } from '../../../gateway/cluster/transport/wire/index.ts';
import { upgradeFindings } from '../../../server/site-network.ts';

const SITE_KEY = 'the site key of this test';

/** Responds to everything with these headers, and lists the requests. */
async function serve(status: number, headers: Record<string, string | number>) {
  const requests: string[] = [];
  const server = createServer(({ method, url }, response) => {
    requests.push(`${method} ${url}`);
    response.writeHead(status, { 'content-type': 'application/json', ...headers }).end('{}');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { http: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

describe.each([PROTOCOL_VERSION - 1, PROTOCOL_VERSION + 1])('a peer with protocol version %i', (version) => {
  const message = expect.stringContaining(`version ${PROTOCOL_VERSION}, not ${version}; upgrade`);

  it('gets no broker link', () => {
    const own = { node: 'a', incarnation: 'i', nonce: 'n', isLeaf: false, accepts: [] };
    const listener = new Handshake({ role: 'listener', own, key: Buffer.alloc(32), objection: () => undefined });
    expect(listener.on({ type: 'hello', protocol: version, ...own }).refused).toMatchObject({ message });
  });

  it('gets no gateway connection', () => {
    const [a, b] = [
      { site: 'home', name: 'a' },
      { site: 'home', name: 'b' },
    ];
    const frame = Object.assign(hello(a, b), { version });
    expect(onHello(frame, b, () => undefined)).toMatchObject({ refused: { message } });
  });
});

it.each(['gateway', 'console', 'store'] as const)('defers the login of a %s of another version', async (role) => {
  const authenticator = new Authenticator({ accounts: [], siteKey: SITE_KEY, clock });
  const login = (password: string) => authenticator.login({ address: '::1', username: 'a', password });
  const bare = derivedPassword(SITE_KEY, role, 'a');
  for (const password of [bare, `${bare}~v${PROTOCOL_VERSION + 1}`])
    expect(await login(password)).toMatchObject({ outcome: 'throttled', isOtherVersion: true });
  expect(await login(loginPassword(SITE_KEY, role, 'a'))).toMatchObject({ identity: { role } });
  expect(await login(derivedPassword(SITE_KEY, 'device', 'a'))).toMatchObject({ identity: { role: 'device' } });
});

it('names a gateway that is too old, sends it no change, and moves on to a current one', async () => {
  const [old, later] = [await serve(200, {}), await serve(200, { [PROTOCOL_HEADER]: PROTOCOL_VERSION + 1 })];
  const account = { username: 'operator', password: 'right' };
  const refusal = { code: 'VERSION_MISMATCH', message: expect.stringContaining(old.http) };
  for (const op of [operation('GET /things', ''), operation('POST /things', '')]) {
    await expect(callGateways({ ...account, gateways: [old] }, op)).rejects.toMatchObject(refusal);
    expect(await callGateways({ ...account, gateways: [old, later] }, op)).toEqual({});
  }
  expect(old.requests).not.toContain('POST /things');
  expect(later.requests).toEqual(['GET /things', 'POST /things']);
});

it("takes an older store for unreachable, except for a user's InfluxDB request", async () => {
  const { http: url } = await serve(401, { 'x-influxdb-build': 'Lattice' });
  const send = (password: string, path: string) => {
    const client = new HttpClient({ url, username: 'a', password, timeoutMs: 5_000 }, { clock });
    return client.send({ method: 'POST', path }).finally(() => client.close());
  };
  const refusal = { code: 'STORE_UNREACHABLE', message: expect.stringContaining('older version') };
  await expect(send(loginPassword(SITE_KEY, 'store', 'a'), '/write')).rejects.toMatchObject(refusal);
  await expect(send('of a user', '/store/snapshot')).rejects.toMatchObject(refusal);
  expect(await send('of a user', '/query')).toMatchObject({ status: 401 });
});

it('names the older peers, and this node once if peers are later', () => {
  const mismatches = ['older', undefined, 'later', 'later'] as const;
  const peers = mismatches.map((mismatch, at) => ({ name: `node-${at + 2}`, mismatch }));
  expect(upgradeFindings('node-1', peers).map(({ subject }) => subject)).toEqual([
    { node: 'node-2' },
    { node: 'node-1' },
  ]);
});

it('fails the verdict for a gateway that is too old, even if no node reports it', () => {
  const problems = verdictOf({ brokers: [], gateways: [], gatewaysDown: [{ id: 'attic', isTooOld: true }] });
  expect(problems.flatMap(({ line }) => line ?? [])).toEqual([expect.stringContaining('Upgrade attic.')]);
});
