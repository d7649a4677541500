import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { loadEndpoints, readSecrets } from '../../core/site/local-mesh/index.ts';
import { eventually } from '../support/eventually.ts';
import { type TestNode, TestSite } from '../support/in-process/index.ts';
import { Laptop } from '../support/laptop.ts';
import { interruptedAt } from '../support/power-failure.ts';

let site: TestSite;
let [first, second] = [] as unknown as [TestNode, TestNode];
beforeAll(async () => {
  site = await TestSite.start({ nodes: 2 });
  [first, second] = site.nodes as [TestNode, TestNode];
});
afterAll(() => site.destroy());

/** Waits until every node's files have one password, which every gateway accepts. */
function agreedPassword(): Promise<string> {
  return eventually(async () => {
    const { username, password, gateways } = loadEndpoints(first.dataDir);
    for (const { dataDir } of site.nodes)
      expect([readSecrets(dataDir)?.operator.password, loadEndpoints(dataDir).password]).toEqual([password, password]);
    for (const { http } of gateways)
      expect((await gatewayRequest(`${http}/v1/admin/keys`, { account: { username, password } })).status).toBe(200);
    return password;
  });
}

async function restart(node: TestNode): Promise<void> {
  await node.interrupt();
  await node.launch();
}

it.each([
  { when: 'before', file: 'secrets.json', isChanged: false, restarts: false },
  { when: 'after', file: 'secrets.json', isChanged: true, restarts: false },
  { when: 'before', file: 'mesh.json', isChanged: true, restarts: false },
  { when: 'after', file: 'secrets.json', isChanged: true, restarts: true },
] as const)('survives a crash of `user passwd operator` $when it writes $file (restart: $restarts)', async (step) => {
  const old = await agreedPassword();
  const changing = interruptedAt(step.when, join(first.dataDir, step.file), () => first.cli('user passwd operator'));
  await expect(changing).rejects.toThrow('power failure');
  if (step.restarts) await restart(first);
  expect((await agreedPassword()) !== old).toBe(step.isChanged);
});

it('saves the password first for the console and for a login context too', async () => {
  const [old, file] = [await agreedPassword(), join(first.dataDir, 'secrets.json')];
  const account = loadEndpoints(first.dataDir);
  const url = account.gateways[0]?.http;
  const reset = () => gatewayRequest(`${url}/users/operator/password`, { account, method: 'POST', body: {} });
  expect((await interruptedAt('before', file, reset)).ok).toBe(false);
  expect(await agreedPassword()).toBe(old);

  const laptop = new Laptop({ inProcess: true });
  onTestFinished(() => laptop.destroy());
  await laptop.output(`login ${url} --name site --password ${old}`);
  const saved = join(laptop.folder, 'config/lattice/contexts/site/mesh.json');
  const { stderr } = await interruptedAt('before', saved, () =>
    laptop.run('user passwd operator --password from-a-laptop'),
  );
  expect(stderr).toContain('power failure');
  expect(await agreedPassword()).toBe('from-a-laptop');
});

it('gives a new password to a node that was offline', async () => {
  await second.interrupt();
  let result: { password: string } | undefined;
  void first.json('user passwd operator').then((json) => (result = json));
  await eventually(() => expect(result).toBeDefined());
  await second.launch();
  expect(await agreedPassword()).toBe(result?.password);
});

it('regains the login of `operator` from the data folder alone', async () => {
  const endpoints = loadEndpoints(first.dataDir);
  const record = { role: 'operator', isRemoved: true, updatedMs: Date.now() + 86_400_000 };
  const url = `${endpoints.gateways[0]?.http}/v1/admin/accounts`;
  await eventually(() => first.cli('audit verify'));
  await gatewayRequest(url, { account: endpoints, method: 'POST', body: { name: 'operator', record } });
  await eventually(() => expect(first.cli('audit list')).rejects.toThrow(/AUTH_FAILED.*user passwd operator/s));

  const { password } = await first.json('user passwd operator');
  expect(await agreedPassword()).toBe(password);
  expect((await first.cli('audit list')).trimEnd()).toMatch(/operator +user\.passwd/);
});

it("keeps a built-in user's ACL over a new password and a restart", async () => {
  await first.cli('user acl reader --deny $SYS/broker/#');
  await first.cli('user passwd reader');
  await restart(first);
  expect(await first.cli('user acl reader')).toContain('$SYS/broker/#');
});
