import { afterEach, beforeEach, expect, it } from 'vitest';
import { alertRuleChangeSchema } from '../../../../../core/protocol/alerts/alert-rules.ts';
import { ADA, Shops, WARM } from './shops.ts';

let shops: Shops;
const edit = (change: object) =>
  shops.site.settle(shops.site.service.edit('rule', alertRuleChangeSchema.parse(change), 'ada'));

beforeEach(async () => {
  shops = await Shops.start();
});
afterEach(() => shops.stop());

it('keeps the setting through an edit, and logs it', async () => {
  const { site } = shops;
  expect(await site.add({ when: WARM, notifiesScopes: true })).toMatchObject({ notifiesScopes: true });
  expect(await edit({ forMs: 1_000 })).toMatchObject({ notifiesScopes: true });
  await expect(edit({ when: 'node down' })).rejects.toThrow('Only a rule about devices or sites');
  expect((await edit({ notifiesScopes: false })).notifiesScopes).toBeUndefined();
  expect((await site.add({ when: WARM, notifiesScopes: true, replace: true })).notifiesScopes).toBe(true);
  expect((await site.add({ when: WARM, replace: true })).notifiesScopes).toBeUndefined();
  const { keyValues } = await site.settle(site.group.range({ prefix: 'lattice/' }));
  const logged = keyValues.flatMap(({ value }) => /"details":.*"notifiesScopes":(\w+)/.exec(value)?.[1] ?? []);
  expect(logged).toEqual(['true', 'false', 'true']);
});

it('warns while nobody is responsible', async () => {
  await shops.report(4, ['fridge']);
  await shops.phoneOf('all');
  const { warnings } = await shops.site.add({ when: WARM, notifiesScopes: true });
  expect(warnings).toEqual([expect.stringContaining('no user has both a scope and a contact')]);
  await shops.phoneOf('xia', 'North');
  expect((await edit({})).warnings).toEqual([]);
});

it('follows a changed scope', async () => {
  const [xia, yan] = [await shops.open('North', 'xia'), await shops.open('South', 'yan')];
  await shops.site.add({ when: WARM, notifiesScopes: true });
  shops.setUser('xia', 'South');
  shops.setUser('yan', 'North');
  await shops.report(9, ['North-fridge']);
  expect([xia(), yan()]).toEqual([[], [expect.stringContaining('North-fridge')]]);
});

it('reports a device that no scope covers, without sending it to a user with another scope', async () => {
  const [xia, all] = [await shops.open('North', 'xia'), await shops.phoneOf('all')];
  await shops.site.add({ when: WARM, notifiesScopes: true });
  await shops.report(9, ['stray']);
  await shops.site.pass(2_000);
  expect((await shops.site.service.view()).deliveries.lastError?.reason).toContain('notifies nobody else');
  await edit({ contacts: ['all'] });
  await shops.report(9, []);
  // Lets the collection of later alarms end, which `report` would wait for in tiny steps.
  await shops.site.pass(120_000, 5_000);
  await shops.report(9, ['other-stray']);
  expect([xia(), all()]).toEqual([[], ['stray', 'other-stray'].map((name) => expect.stringContaining(name))]);
});

it('lists the rule for a scoped contact, which can still be removed', async () => {
  const { site } = shops;
  await shops.phoneOf('all');
  await shops.phoneOf('xia', 'North');
  await site.add({ when: WARM, notifiesScopes: true });
  await site.add({ name: 'named', when: WARM, contacts: ['xia'] });
  expect(site.service.contacts.list().map(({ rules }) => rules.toSorted())).toEqual([[], ['named', 'rule']]);
  await expect(site.settle(site.service.contacts.remove('xia', 'ada'))).rejects.toThrow('notify xia: named.');
  await site.settle(site.service.remove('named', 'ada'));
  await site.settle(site.service.contacts.remove('xia', 'ada'));
});

it("limits a contact that is added for a user to that user's permissions, also once it is replaced", async () => {
  const { site } = shops;
  await shops.open('North', 'xia');
  const xia = await shops.addPhone({ name: 'xia', replace: true });
  await site.add({ when: WARM, contacts: ['xia'] });
  await shops.report(9, ['North-fridge', 'vault']);
  expect(xia()).toEqual([expect.not.stringContaining('vault')]);
  expect(site.service.contacts.destinationOf('xia')).toBeUndefined();
  expect(site.service.contacts.list({ username: 'xia', role: 'staff' })).toMatchObject([{ isMine: true }]);
  site.accounts.records.set('xia', { isRemoved: true });
  expect(site.service.contacts.list()).toMatchObject([{ staff: 'xia', hasLeft: true }]);
});

it.each([
  [{ user: 'nobody' }, ADA, 'ACCOUNT_NOT_FOUND'],
  [{ user: 'sensor' }, ADA, 'ACCOUNT_NOT_FOUND'],
  [{ user: 'xia', isMine: true }, ADA, 'USAGE'],
  [{ user: 'xia' }, { username: 'yan', role: 'staff' }, 'OPERATOR_REQUIRED'],
])('refuses a contact with %o from %o', async (request, caller, code) => {
  shops.setUser('xia', 'North');
  shops.setUser('sensor', undefined, 'device');
  await expect(shops.addPhone({ name: 'phone', ...request }, caller)).rejects.toMatchObject({ code });
});
