import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { pinnedTo } from '../../../../core/net/links/index.ts';
import { tokenResponseSchema } from '../../../../core/operations/node-api.ts';
import { nodeRequest } from '../../../../core/site/local-mesh/node-client.ts';
import { type ConsoleSession, consoleUrlOf, logIn } from '../../../dashboards/support/session.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';

const CHANGES = Object.entries({ invitation: {}, removal: { names: ['node-2'] } });
const post = (session: ConsoleSession, path: string, body: object) =>
  session.send('POST', `/api/gateway/nodes/${path}`, body);
const get = async (session: ConsoleSession, path: string) => (await session.send('GET', `/api/${path}`)).body;
const refused = (text: string) => ({ status: 403, body: { message: expect.stringContaining(text) } });

const expectAudited = (session: ConsoleSession, act: string, details: object) =>
  eventually(async () => {
    const { keyValues } = await get(session, 'gateway/v1/coordination/range?prefix=lattice/ledger/entries/');
    expect(keyValues.map(({ value }: { value: string }) => JSON.parse(value))).toContainEqual(
      expect.objectContaining({ act, details: expect.objectContaining(details) }),
    );
  });

it("needs an operator's password again, and audits and limits the guesses", async () => {
  const { node } = await startSite();
  const { password } = node.endpoints;
  const link = await logIn(node);
  for (const [path, body] of CHANGES) expect(await post(link, path, body)).toMatchObject(refused('password is not'));
  for (const args of ['rita --role reader', 'sam --role staff', 'tom --role staff --device tank']) {
    const user = await node.json(`user add ${args}`);
    const session = await eventually(() => logIn(node, user));
    for (const [path, body] of CHANGES)
      for (const given of [password, user.password])
        expect((await post(session, path, { ...body, password: given })).status).toBe(403);
  }
  const ada = await node.json('user add ada --role operator');
  const session = await eventually(() => logIn(node, ada));
  const invite = (body = {}) => post(session, 'invitation', { password: ada.password, ...body });
  expect((await invite()).body.command).toMatch(/^lattice serve --join lattice1\S+$/);
  expect(await invite({ replace: 'node-1' })).toMatchObject(refused('is online'));
  for (const replace of ['node-7', 'node-1; ls']) expect((await invite({ replace })).status).toBe(400);
  await expectAudited(link, 'token.create', { by: 'ada', via: 'console' });
  await expectAudited(link, 'node.remove.failed', { by: 'login link' });
  let guesses = 0;
  await expect.poll(async () => (await invite({ password: `guess-${guesses++}` })).status).toBe(429);
});

it('obeys admin.localOnly, also on the API of each node, with or without a gateway', async () => {
  const site = await startSite({ settings: { gateway: { admin: { localOnly: true } } } });
  const { node } = site;
  // With a public URL, the console treats every browser as remote.
  await node.cli('site set --public-url', consoleUrlOf(node));
  const [session, { username, password, ca }] = [await logIn(node), node.endpoints];
  for (const [path, body] of CHANGES)
    await eventually(async () =>
      expect(await post(session, path, { ...body, password })).toMatchObject(refused('localOnly')),
    );
  expect(await node.cli('token create')).toContain('lattice1.');
  const headers = { authorization: basicAuthHeader(username, password), 'x-forwarded-for': '192.0.2.1' };
  for (const { endpoints } of [node, await site.addNode('--roles', 'broker')]) {
    const { url, keyPin } = endpoints.nodes![0]!;
    const request = { ca, ...pinnedTo(keyPin), headers, body: { ttlMs: 1_000 }, schema: tokenResponseSchema };
    // A node that has just joined defers all logins until it has received the accounts.
    const answer = await eventually(async () => {
      const text = await nodeRequest(`${url}/v1/tokens`, request).then(() => 'a token', String);
      expect(text).not.toContain('rate-limited');
      return text;
    });
    expect(answer).toContain('localOnly');
  }
});

it('shows the dead leader of two nodes as one problem, and removes it once the risk is accepted [full]', async () => {
  const { node, nodes } = await startSite({ nodes: 2 });
  const session = await logIn(nodes[1]!);
  const remove = async (name: string, accepted: string[] = []) => {
    const { body } = await post(session, 'removal', { password: node.endpoints.password, names: [name], accepted });
    return eventually(async () => {
      const { removal } = await get(session, `gateway/nodes/removal?gateway=${body.gateway}`);
      expect(removal.state).not.toBe('running');
      return removal;
    }, 120_000);
  };
  for (const name of ['node-1', 'node-2'])
    expect(await remove(name)).toMatchObject({ state: 'failed', problem: expect.stringContaining('is online') });
  await node.interrupt();
  await eventually(async () =>
    expect((await get(session, 'mesh')).overview.problems).toMatchObject([
      { text: `${hostname()} (node-1) is down`, remedy: expect.stringContaining('Until then') },
    ]),
  );
  const { risks } = await remove('node-1', ['another risk']);
  expect(risks).toEqual([expect.stringContaining("the remaining node's copy")]);
  expect((await get(session, 'gateway/nodes')).nodes).toHaveLength(2);
  expect(await remove('node-1', risks)).toMatchObject({ state: 'removed' });
  expect((await get(session, 'gateway/nodes')).nodes).toMatchObject([{ name: 'node-2' }]);
  await expectAudited(session, 'node.remove', { by: 'login link', names: ['node-1'], force: true });
});
