import { randomBytes } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { decryptSecret } from '../../../../core/auth/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { HubClient } from '../../../../core/hub/client.ts';
import { SECTIONS_BYTES_MAX } from '../../../../core/hub/sections.ts';
import { type Credential, credentialOf, parseToken } from '../../../../core/hub/token.ts';
import { GATEWAY } from '../../../../core/operations/gateway.ts';
import { HUB, HUB_KEYS } from '../../../../core/operations/hub.ts';
import { withClaims } from '../../../../device-sim/sites/claims.ts';
import type { Coordinator } from '../../../../gateway/cluster/coordination/index.ts';
import type { Receiver } from '../../../../gateway/features/hub/receiver.ts';
import { restored } from '../../../../gateway/features/restore.ts';
import { cleanup, SITE } from '../../../broker/support/harness.ts';
import { eventually } from '../../../support/eventually.ts';
import { startHub, startNode, type TestNode } from '../../../support/hub.ts';

const echo: Receiver = {
  kind: 1,
  async receive({ site, node, quota }, body) {
    if (quota.seriesMax === 1) throw new LatticeError('HUB_OVER_QUOTA', 'Too many series.');
    if (body.length === 0) throw new Error('/var/lib/secret');
    return Buffer.from(`${site} ${node} ${body.length}`);
  },
};
const receivers = [() => echo];
const kvOf = (node: TestNode) => node.site.cluster.agreement.coordinator as Coordinator;
const dump = async (node: TestNode) => JSON.stringify(await kvOf(node).range({ prefix: '' }));

function clientOf(token: string, siteKey = 'one', changes: Partial<Credential> = {}): HubClient {
  const credential = { ...credentialOf(parseToken(token), siteKey), ...changes };
  const client = new HubClient(credential, { node: 'n1', clock: systemClock });
  cleanup(async () => client.close());
  return client;
}

it('takes a site from its invitation through a quota, a revocation and a new invitation to its disconnection', async () => {
  const acks: string[] = [];
  const outgoing = { body: Buffer.from('abc'), onAck: (ack: Uint8Array) => acks.push(String(ack)) };
  const sources = [() => ({ kind: 1, next: async () => outgoing })];
  const [hub, site] = await Promise.all([startHub({ receivers }), startNode({ sources })]);
  const reaches = (state: string) =>
    eventually(async () => expect(await site.call(HUB.uplink)).toMatchObject({ state }));
  const token = await hub.invite('shop');
  await expect(hub.call(HUB.connect, { token })).rejects.toThrow('the hub that made');
  await expect(site.call(HUB.connect, { token: token.slice(0, -1) })).rejects.toThrow('missing');
  await site.call(HUB.connect, { token });
  await eventually(() => expect(acks).toContain('shop gateway-1 3'));
  await expect(site.call(HUB.connect, { token: await hub.invite('barn') })).rejects.toThrow('Disconnect it first');

  const saved = decryptSecret('uplink', (await kvOf(site).get(HUB_KEYS.uplink))?.value ?? '', site.site.config);
  for (const secret of [parseToken(token).secret, (saved as Credential).privateKey])
    expect((await dump(hub)) + (await dump(site))).not.toContain(secret);

  await hub.call(HUB.quota, { seriesMax: 1 }, 'shop');
  await reaches('over-quota');
  await hub.call(HUB.quota, { seriesMax: 2 }, 'shop');
  await reaches('connected');
  await hub.call(HUB.revoke, undefined, 'shop');
  await reaches('revoked');
  expect((await site.call(GATEWAY.status)).problems).toContainEqual(expect.objectContaining({ code: 'HUB_REVOKED' }));

  await expect(hub.invite('shop')).rejects.toMatchObject({ code: 'HUB_SITE_EXISTS' });
  const second = await hub.invite('shop', { replace: true });
  await site.call(HUB.connect, { token: second });
  await reaches('connected');
  for (const act of ['invite', 'enrol', 'quota', 'revoke']) expect(await dump(hub)).toContain(`hub.${act}`);

  await hub.stop();
  await reaches('unreachable');
  const { dataDir, agreement } = hub.site.config;
  await startHub({ receivers, config: { dataDir, agreement, http: { port: Number(new URL(hub.url).port) } } });
  await reaches('connected');

  const snapshot = await kvOf(site).get(HUB_KEYS.uplink);
  expect(await site.call(HUB.disconnect)).toEqual({ state: 'none' });
  await kvOf(site).put(HUB_KEYS.uplink, snapshot?.value ?? '');
  expect(await site.call(HUB.uplink)).toEqual({ state: 'none' });
  await expect(site.call(HUB.connect, { token: second })).rejects.toThrow('already used');
  for (const act of ['connect', 'disconnect']) expect(await dump(site)).toContain(`hub.${act}`);
});

it('moves to another hub under the same name only once its own is lost', async () => {
  const [lost, next] = await Promise.all([
    startHub({ receivers }),
    startNode({ receivers }, 'the-key-of-the-next-hub'),
  ]);
  const site = await startNode({ sources: [], config: { uplink: { intervalMs: 60_000 } } });
  const connects = (url: string) =>
    eventually(async () => expect(await site.call(HUB.uplink)).toMatchObject({ state: 'connected', urls: [url] }));
  await site.call(HUB.connect, { token: await lost.invite('shop') });
  await connects(lost.url);
  const token = await next.invite('shop');
  await expect(site.call(HUB.connect, { token })).rejects.toThrow('Disconnect it first');
  await lost.stop();
  await expect(site.call(HUB.connect, { token: await next.invite('barn') })).rejects.toThrow('Disconnect it first');
  await site.call(HUB.connect, { token });
  await connects(next.url);
});

it('admits one site for a token, also after the KV store returns to an older state', async () => {
  const hub = await startHub({ receivers });
  await expect(hub.invite(SITE)).rejects.toThrow('own name');
  vi.spyOn(hub.site.devices, 'ofAllSites').mockReturnValue([{ site: 'annex' } as never]);
  await expect(hub.invite('annex')).rejects.toThrow('already report');
  const late = await hub.call(HUB.invite, { name: 'late', urls: [hub.url], validMs: 1 });
  expect(late.warnings.join()).toContain('only on loopback');
  await eventually(() => expect(hub.site.clock.wallMs()).toBeGreaterThan(late.expiresMs));
  await expect(clientOf(late.token).enrol()).rejects.toThrow('expired');

  const token = await hub.invite('shop');
  const key = `${HUB_KEYS.members}shop`;
  const unused = JSON.parse((await kvOf(hub).get(key))?.value ?? '');
  const rollBack = async (invitedMs: number) => {
    await kvOf(hub).put(key, JSON.stringify({ ...unused, invitedMs }));
    await eventually(() => expect(hub.features.get('hub')?.current?.members.get('shop')?.invitedMs).toBe(invitedMs));
  };
  await expect(clientOf(token, 'one', { secret: 'mistyped' }).enrol()).rejects.toThrow('does not know');
  await kvOf(hub).put(key, restored({ ...(await kvOf(hub).get(key))!, value: JSON.stringify(unused) }, {})[0]!.value);
  await expect(clientOf(token).enrol()).rejects.toThrow('expired');
  await rollBack(0);
  const race = await Promise.allSettled(['one', 'two'].map((each) => clientOf(token, each).enrol()));
  expect(race.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  const winner = clientOf(token, race[0]?.status === 'fulfilled' ? 'one' : 'two');
  await rollBack(1);
  await expect(clientOf(token, 'three').enrol()).rejects.toThrow('already been used');
  await winner.enrol();
  await hub.invite('shop', { replace: true });
  await expect(winner.send([])).rejects.toMatchObject({ code: 'HUB_REVOKED' });
  await rollBack(2);
  await expect(winner.send([])).rejects.toMatchObject({ code: 'HUB_REVOKED' });
});

it('fails over among URLs, and refuses bad requests and sections one by one', async () => {
  const hub = await startHub({ receivers });
  const token = await hub.invite('shop', { urls: [`${hub.url}/elsewhere`, `${hub.url}/`] });
  await expect(clientOf(token, 'one', { hubKey: randomBytes(32).toString('base64url') }).enrol()).rejects.toThrow(
    'another hub',
  );
  const client = clientOf(token);
  await client.enrol();
  expect(String(await client.send([{ kind: 1, body: Buffer.of(1) }]))).toContain('A claim must be');
  const claiming = withClaims(client, 'first', 1_000);
  const send = (body: Buffer) => claiming.send([{ kind: 1, body }]);
  const results = await claiming.send([
    { kind: 9, body: Buffer.of(1) },
    { kind: 1, body: Buffer.of() },
    { kind: 1, body: randomBytes(500_000) },
  ]);
  expect(results.map(String)).toEqual([
    expect.stringContaining('does not know'),
    expect.not.stringContaining('secret'),
    'shop n1 500000',
  ]);
  expect(String(await send(randomBytes(SECTIONS_BYTES_MAX)))).toBe(`shop n1 ${SECTIONS_BYTES_MAX}`);
  // Those requests have used up the site's burst, so the hub responds with 429 for a moment.
  await eventually(async () => {
    await client.enrol();
    await expect(send(Buffer.alloc(2 * SECTIONS_BYTES_MAX))).rejects.toThrow('HTTP 400');
  });
  await client.enrol();
  await expect(client.send([{ kind: 1, body: randomBytes(SECTIONS_BYTES_MAX + 2_000) }])).rejects.toThrow('HTTP 413');
  for (const body of ['', 'x'.repeat(100), '\x01'.repeat(100)])
    expect((await fetch(hub.url + HUB.receive.path, { method: 'POST', body })).status).toBe(400);
});

it('keeps the link when both sides rotate their site keys, and renews it with a new invitation', async () => {
  const rotated = async (node: TestNode, newKey: string) => {
    await node.stop();
    const { dataDir, agreement, siteKey } = node.site.config;
    const [http, previousSiteKeys] = [{ port: Number(new URL(node.url).port) }, [{ siteKey, replacedMs: 1e12 }]];
    const config = { dataDir, agreement, http, previousSiteKeys, uplink: { intervalMs: 60_000 } };
    return startNode({ receivers, sources: [], config }, newKey);
  };
  let [hub, site] = await Promise.all([startHub({ receivers }), startNode({ sources: [] })]);
  await site.call(HUB.connect, { token: await hub.invite('shop') });
  hub = await rotated(hub, 'the-second-key-of-the-hub');
  site = await rotated(site, 'the-second-key-of-the-site');
  const connects = () => eventually(async () => expect((await site.call(HUB.uplink)).state).toBe('connected'));
  await connects();
  await site.call(HUB.connect, { token: await hub.invite('shop', { replace: true }) });
  await connects();
});
