import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { join } from 'node:path';
import type { FastifyInstance, RouteOptions } from 'fastify';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { gatewayRequest } from '../../../core/clients/gateway-client/index.ts';
import { GATEWAY_OPERATIONS } from '../../docs/reference/gateway-routes.ts';
import { APIS, UPLOAD_ROUTES } from '../../docs/reference/routes.ts';
import { addOperator, atNode, auditEntries, direct, type User } from '../../gateway/features/tokens/support.ts';
import { eventually } from '../../support/eventually.ts';
import { TestSite } from '../../support/in-process/index.ts';
import { UNAUDITED } from '../../support/unaudited-routes.ts';

const REMOTE = { 'x-forwarded-for': '192.0.2.1' };
const apps: RouteOptions[][] = [];
let site: TestSite;
let ada: User;

beforeAll(async () => {
  const collect = (message: unknown): void => {
    const routes: RouteOptions[] = [];
    apps.push(routes);
    (message as { fastify: FastifyInstance }).fastify.addHook('onRoute', (route) => void routes.push(route));
  };
  subscribe('fastify.initialization', collect);
  site = await TestSite.start({ settings: { gateway: { admin: { localOnly: true } } } }).finally(() =>
    unsubscribe('fastify.initialization', collect),
  );
  ada = await addOperator(site.node, 'ada');
});
afterAll(() => site?.destroy());

const urlOf = (name: string): string => name.replace(/:\w+/g, '1');
const actsOfAda = async (after = 0): Promise<string[]> =>
  (await auditEntries(site.node)).slice(after).flatMap(({ act, details }) => (details['by'] === 'ada' ? act : []));

it('has an audit event or localOnly for each changing route of each listener, or a reason for neither', () => {
  const served = apps
    .flat()
    .flatMap(({ method, url, config }) => [method].flat().map((each) => ({ name: `${each} ${url}`, config })));
  const isDeclared = ({ operation, isLocalOnly }: RouteOptions['config'] = {}) =>
    operation?.audit || operation?.access === 'admin' || operation?.isLocalOnly || isLocalOnly;
  const undeclared = [
    ...served.flatMap(({ name, config }) => (isDeclared(config) ? [] : name)),
    // A site with one store has no group routes, and the MQTT port has no router.
    ...Object.keys(APIS.store.routes).filter((name) => name.includes('/store/group/')),
    ...UPLOAD_ROUTES.map(([name]) => name),
  ].filter((name) => /POST|PUT|PATCH|DELETE/.test(name));
  expect(served.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['POST /v1/join', 'POST /users', 'POST /store/backup', 'POST /login', 'GET /retained']),
  );
  expect([...new Set(undeclared)].sort()).toEqual(Object.values(UNAUDITED).flat().sort());
});

it('refuses each operation under localOnly from another machine', async () => {
  const { node } = site;
  for (const { name, method, access, isLocalOnly } of GATEWAY_OPERATIONS) {
    if (access !== 'admin' && !isLocalOnly) continue;
    const { body } = await direct(node, ada, urlOf(name), method === 'POST' ? {} : undefined, REMOTE);
    expect(body?.detail, name).toContain('localOnly');
  }
  await expect(atNode(node, ada, '/v1/tokens', { ttlMs: 1 }, REMOTE)).rejects.toThrow('localOnly');
  const removal = { names: ['node-2'], force: true };
  await expect(atNode(node, ada, '/v1/nodes/remove', removal, REMOTE)).rejects.toThrow('localOnly');
});

it("refuses a store's backup under localOnly from another machine", async () => {
  const url = `${site.node.endpoints.store.url}/store/backup?dir=${join(site.node.dataDir, 'copy')}`;
  const backUp = (headers = {}) => gatewayRequest(url, { account: ada, method: 'POST', headers });
  expect(await (await backUp(REMOTE)).text()).toContain('localOnly');
  expect((await backUp()).status).toBe(200);
});

it("names the caller of a node's own API in the audit log", async () => {
  const before = (await auditEntries(site.node)).length;
  await atNode(site.node, ada, '/v1/tokens', { ttlMs: 1 });
  await expect(atNode(site.node, ada, '/v1/nodes/remove', { names: ['node-9'], force: false })).rejects.toThrow();
  expect(await actsOfAda(before)).toEqual(['token.create', 'node.remove', 'node.remove.failed']);
});

it('names the device whose password was derived, and not the password', async () => {
  const { body } = await direct(site.node, ada, 'POST /v1/admin/device-passwords', { device: 'pump' });
  const last = (await auditEntries(site.node)).at(-1);
  expect(last).toMatchObject({ act: 'device.password', details: { by: 'ada', device: 'pump' } });
  expect(JSON.stringify(last)).not.toContain(body.password);
});

it("writes one entry for a command, and does not take another user's entry for the caller's", async () => {
  const before = (await auditEntries(site.node)).length;
  await site.node.cli('token create');
  await site.node.cli('shards weight gateway-1 2');
  const entries = (await auditEntries(site.node)).slice(before);
  expect(entries.map(({ act }) => act)).toEqual(['token.create', 'fleet.shards.weight']);
  await atNode(site.node, ada, '/v1/tokens', { ttlMs: 1 }, { 'lattice-entry': String(entries[0]?.sequence) });
  expect(await actsOfAda(before)).toEqual(['token.create']);
});

it('names the direct caller of each operation that the handler does not audit itself', async () => {
  // The invalid body keeps most operations from changing anything, and the entry comes first.
  const audited = GATEWAY_OPERATIONS.filter(({ audit, isSelfAudited }) => audit && !isSelfAudited);
  const before = (await auditEntries(site.node)).length;
  for (const { name } of audited) await direct(site.node, ada, urlOf(name), { invalid: true });
  const acts = (await actsOfAda(before)).filter((act) => !act.endsWith('.failed'));
  expect(acts).toEqual(audited.map(({ audit }) => audit));
});

it('keeps the entry of a direct key rotation, which restarts the gateway', async () => {
  expect((await direct(site.node, ada, 'POST /v1/admin/key/rotate', { graceMs: 7 })).status).toBe(200);
  const entry = expect.objectContaining({ act: 'key.rotate', details: { by: 'ada', graceMs: 7 } });
  const root = expect.objectContaining({ act: 'ledger.root.confirm' });
  await eventually(async () => expect(await auditEntries(site.node)).toEqual(expect.arrayContaining([entry, root])));
});
