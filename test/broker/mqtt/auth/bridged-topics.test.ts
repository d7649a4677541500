import { expect, it } from 'vitest';
import { Permissions } from '../../../../broker/mqtt/auth/permissions.ts';
import { AccountDirectory } from '../../../../core/auth/index.ts';
import { BRIDGED_NAMES_ACCOUNT } from '../../../../core/protocol/index.ts';

it("moves a flagged login's reports as the gateways decide, but never its commands", () => {
  const directory = new AccountDirectory([]);
  const shop = new Permissions({ site: 'home', acl: [], directory }, { username: 'shop', role: 'client' }, 'any');
  const names = () =>
    ['availability', 'state', 'cmd'].map((kind) => shop.topicFor(`mesh/v1/home/room/${kind}`).split('/')[3]);
  directory.setRecord('room', { role: 'device', isRemoved: false, updatedMs: 1 });
  expect([shop.account, ...names()]).toEqual(['shop', 'room', 'room', 'room']);
  directory.setRecord('shop', { role: 'client', isRemoved: false, updatedMs: 1, bridgeSinceMs: 0 });
  expect([shop.account, ...names()]).toEqual(['$remote/shop', 'shop.room', 'room', 'room']);
  for (const [at, name] of ['room', 'shop.room'].entries()) {
    const decided = [[shop.account, 'home/room', name]];
    directory.setRecord(BRIDGED_NAMES_ACCOUNT, { role: 'client', isRemoved: true, updatedMs: at + 1, names: decided });
    expect(names()).toEqual([name, name, 'room']);
  }
});
