import { expect, it } from 'vitest';
import { NO_GRANTS } from '../../../../core/auth/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { AccountEditor, addDevice } from '../../../../core/site/accounts/index.ts';

it('adds no device under the name that another was renamed to', async () => {
  const saved: string[] = [];
  class Editor extends AccountEditor {
    protected save = async (name: string) => saved.push(name);
  }
  const editor = new Editor('home', new VirtualClock());
  const add = async (device: string, ownName: string) =>
    addDevice(editor, device, { acl: NO_GRANTS, ownName, audit: (_, action) => action() });
  await expect(add('freezer', 'tasmota_A1')).rejects.toMatchObject({ code: 'ACCOUNT_EXISTS' });
  expect(saved).toEqual([]);
});
