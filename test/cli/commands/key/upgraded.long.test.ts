import { expect, it } from 'vitest';
import {
  commandBrokerUrl,
  loadEndpoints,
  readSecrets,
  updateBuiltInUser,
} from '../../../../core/site/local-mesh/index.ts';
import { changeAccount } from '../../../../gateway/admin/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite } from '../../../support/in-process/index.ts';

it('keeps the grants of built-in users from release 0.6.0, unless that release ignored them', async () => {
  const { node } = await startSite();
  const { site, brokers } = loadEndpoints(node.dataDir);
  const target = { site, siteKey: readSecrets(node.dataDir)!.siteKey, brokers: brokers.map(commandBrokerUrl) };
  const [updatedMs, acl] = [Date.now(), { publish: ['granted/#'], subscribe: [], deny: ['denied/#'] }];
  for (const name of ['operator', 'reader'] as const) {
    const passwordHash = readSecrets(node.dataDir)?.[name]?.passwordHash;
    await changeAccount(target, name, { role: name, passwordHash, isRemoved: false, updatedMs, acl });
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

  // The reader's deny hides nothing over HTTP.
  const status = () => node.cli('status').catch(({ message }: Error) => message);
  await eventually(async () => expect(await status()).toContain("lattice user acl reader --revoke 'denied/#'"));
  expect(await status()).not.toContain('The user operator is denied');
  await node.cli('user acl reader --revoke denied/#');
  await eventually(async () => expect(await status()).not.toContain('DENY_INCOMPLETE'));
});
