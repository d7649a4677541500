import { expect, it } from 'vitest';
import { gatewayRequest } from '../../../../core/gateway-client/index.ts';
import { loadEndpoints, readSecrets, updateBuiltInUser } from '../../../../core/local-mesh/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';

it('keeps the grants of built-in users from release 0.6.0, unless that release ignored them', async () => {
  const { node } = await startSite();
  const account = loadEndpoints(node.dataDir);
  const [updatedMs, acl] = [Date.now(), { publish: ['granted/#'], subscribe: [], deny: ['denied/#'] }];
  for (const name of ['operator', 'reader'] as const) {
    const passwordHash = readSecrets(node.dataDir)?.[name]?.passwordHash;
    const body = { name, record: { role: name, passwordHash, isRemoved: false, updatedMs, acl } };
    await gatewayRequest(`${account.gateways[0]?.http}/v1/admin/accounts`, { account, method: 'POST', body });
  }
  // That release ignored a record that a password change had also saved in secrets.json.
  await updateBuiltInUser(node.dataDir, 'reader', { updatedMs });

  let result: unknown;
  void Promise.allSettled([node.cli('key reset --yes --grace 7d')]).then(([settled]) => (result = settled));
  await eventually(() => expect(result).toBeDefined(), 180_000, 100);
  expect(result).toMatchObject({ status: 'fulfilled' });
  const [operator, reader] = [await node.cli('user acl operator'), await node.cli('user acl reader')];
  expect([operator, reader].map((text) => text.match(/granted|denied/g)?.sort())).toEqual([
    ['denied', 'granted'],
    ['denied'],
  ]);
});
