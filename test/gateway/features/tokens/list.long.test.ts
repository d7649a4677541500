import { expect, it } from 'vitest';
import type { OpenToken } from '../../../../core/operations/tokens.ts';
import { logIn } from '../../../dashboards/support/session.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';
import { addOperator, admits, atNode, auditEntries, direct, issueAll } from './support.ts';

const listed = async (node: TestNode): Promise<OpenToken[]> => (await node.json('token list')).tokens;

it('lists each kind with its issuer until it is revoked, used or void', async () => {
  const { node } = await startSite();
  expect(await node.cli('token list')).toContain('No open tokens');
  const ada = await addOperator(node, 'ada');
  const revoked = await issueAll(node, ada, 'a');
  const tokens = await listed(node);
  expect(tokens.map(({ kind, subject, by }) => [kind, subject, by].join())).toEqual([
    'hub,a-site,ada',
    'install,a-pi,ada',
    'invitation,a-guest (operator),ada',
    'join,node-1,ada',
    'link,a: Hall,ada',
  ]);
  expect(await node.cli('token list')).toMatch(new RegExp(`${tokens[4]?.id} +board link +a: Hall +ada +never`));
  for (const token of tokens) expect(await node.json('token revoke', token.id)).toEqual(token);
  expect([await listed(node), await revoked.working()]).toEqual([[], []]);
  await expect(node.cli('token revoke', tokens[0]!.id)).rejects.toThrow(/exited with 2.*no open token/s);
  const entries = (await auditEntries(node)).filter(({ act }) => act === 'token.revoke');
  expect(entries.map(({ details }) => details)).toMatchObject(tokens.map(({ id }) => ({ id, by: 'operator' })));

  await (await issueAll(node, ada, 'b')).working();
  expect((await listed(node)).map(({ kind }) => kind)).toEqual(['install', 'join', 'link']);
  await issueAll(node, ada, 'c');
  await node.cli('user remove ada --yes');
  await eventually(async () => expect(await listed(node)).toEqual([]));
  const reader = node.endpoints.reader!;
  for (const route of ['GET /tokens', 'DELETE /tokens/x']) expect((await direct(node, reader, route)).status).toBe(403);
});

it("names the console's user as the issuer of a join token", async () => {
  const { node } = await startSite();
  const ada = await addOperator(node, 'ada');
  const session = await eventually(() => logIn(node, ada));
  await session.send('POST', '/api/gateway/nodes/invitation', { password: ada.password });
  const { tokens } = (await session.send('GET', '/api/gateway/tokens')).body;
  expect(tokens).toMatchObject([{ kind: 'join', by: 'ada' }]);
  await session.send('DELETE', `/api/gateway/tokens/${tokens[0].id}`);
  expect(await listed(node)).toEqual([]);
});

it('does not let the login link withdraw an invitation, since it may not change users', async () => {
  const { node } = await startSite();
  await node.cli('user invite guest');
  const [session, tokens] = [await logIn(node), await listed(node)];
  const { body } = await session.send('DELETE', `/api/gateway/tokens/${tokens[0]?.id}`);
  expect([body.code, await listed(node)]).toEqual(['REFUSED_FOR_SAFETY', tokens]);
});

it("revokes another node's join token, and without a quorum its own, and audits that after a restart [full]", async () => {
  // Of two nodes, only the first votes.
  const [other, node] = (await startSite({ nodes: 2 })).nodes as [TestNode, TestNode];
  const [far, kept] = [await other.json('token create'), await other.json('token create')];
  await node.cli('token revoke', far.id);
  expect([await admits(other, far.token), await admits(other, kept.token)]).toEqual([false, true]);
  await expect(atNode(other, other.endpoints, '/v1/sync/tokens', { revoke: kept.id })).rejects.toThrow('certificate');

  await other.interrupt();
  const own = await atNode(node, node.endpoints, '/v1/tokens', { ttlMs: 3_600_000 });
  expect(await node.json('token list')).toMatchObject({ tokens: [{ id: own.id }], unreachable: ['node-1'] });
  await expect(node.cli('token revoke', kept.id)).rejects.toThrow('node-1');
  await node.cli('token revoke', own.id);
  expect(await admits(node, own.token)).toBe(false);
  await node.interrupt();
  await Promise.all([node.launch(), other.launch()]);
  await eventually(async () =>
    expect(await auditEntries(node)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ act: 'token.create', details: expect.objectContaining({ by: 'operator' }) }),
        expect.objectContaining({
          act: 'token.revoke',
          details: expect.objectContaining({ id: own.id, performedMs: expect.any(Number) }),
        }),
      ]),
    ),
  );
});

it('issues, lists and audits at a node without a gateway, and removes a node there', async () => {
  const site = await startSite();
  const [{ node }, broker] = [site, await site.addNode('--roles', 'broker')];
  const ada = await addOperator(node, 'ada');
  const atBroker = (path: string, body?: object) => {
    const nodes = broker.endpoints.nodes?.filter(({ name }) => name === 'node-2');
    return atNode({ endpoints: { ...broker.endpoints, nodes } } as TestNode, ada, path, body);
  };
  await eventually(() => atBroker('/v1/nodes'));
  const { id } = await atBroker('/v1/tokens', { ttlMs: 3_600_000 });
  expect(await listed(node)).toMatchObject([{ id, subject: 'node-2', by: 'ada' }]);
  await (await site.addNode('--roles', 'broker')).interrupt();
  await eventually(async () => expect((await atBroker('/v1/nodes')).nodes).toHaveLength(3));
  expect((await atBroker('/v1/nodes/remove', { names: ['node-3'], force: true })).nodes).toHaveLength(2);
  const ofAda = (await eventually(() => auditEntries(node))).filter(({ details }) => details['by'] === 'ada');
  expect(ofAda.map(({ act }) => act)).toEqual(['token.create', 'node.remove']);
});
