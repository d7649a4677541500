import { expect, it } from 'vitest';
import { type AccountChange, mergeGrants } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { type AccountEditor, type AccountSelection, revokeDevices } from '../../../../core/site/accounts/index.ts';
import { editDevices } from '../../../../gateway/admin/devices.ts';
import { connect, SITE_KEY, startBroker } from '../../../broker/support/harness.ts';

const DEVICE: AccountChange = { role: 'device', isRemoved: false };
const HUB: AccountChange = { ...DEVICE, acl: mergeGrants({ publish: ['tele/#'] }) };

it('reads only the selected accounts, and still refuses names that clash with the others', async () => {
  const { port } = await startBroker({ limits: { subscriptionsPerClientMax: 4 } });
  const site = { site: 'home', siteKey: SITE_KEY, accounts: [], brokers: [`mqtt://127.0.0.1:${port}`] };
  const edit = <T>(selection: AccountSelection | undefined, work: (editor: AccountEditor) => Promise<T>) =>
    editDevices(site, systemClock, work, selection);
  const read = (selection: AccountSelection) =>
    edit(selection, async ({ directory }) => [...directory.records.keys(), ...directory.lockOuts].sort());
  await edit(undefined, async (editor) => {
    await editor.writeAll([
      ['hub', HUB],
      ['shed.door', DEVICE],
      ['meter', { ...DEVICE, poll: {} }],
      ['ann', { role: 'reader', isRemoved: false }],
    ]);
    await revokeDevices(editor, ['gone']);
  });
  const { mqtt } = await connect(port);
  await mqtt.publishAsync('mesh/v1/home/hub/access', '{"issuedSince":2}', { qos: 1, retain: true });

  expect(await read({})).toEqual([]);
  expect(await read({ names: ['gone', 'new', 'a/#'] })).toEqual(['gone']);
  expect(await read({ names: ['hub.lamp', 'shed'] })).toEqual(['hub', ['hub', 2], 'shed.door']);
  expect(await read({ groups: ['users', 'polled'] })).toEqual(['ann', 'meter']);
  const add = (...changes: [string, AccountChange][]) =>
    edit({ names: changes.map(([name]) => name) }, (editor) => editor.writeAll(changes));
  await expect(add(['hub.lamp', DEVICE])).rejects.toThrow('hub could write as the device hub.lamp');
  await expect(add(['shed', HUB])).rejects.toThrow('shed could write as the device shed.door');
  await expect(add(['barn', HUB], ['barn.door', DEVICE])).rejects.toThrow('barn could write as the device barn.door');
  await expect(edit({}, (editor) => editor.write('gone', DEVICE))).rejects.toThrow('was not loaded');
  await expect(mqtt.subscribeAsync('lattice/v1/home/accounts/%group:users')).rejects.toThrow('Subscribe error');
});
