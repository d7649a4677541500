import { expect, it, onTestFinished } from 'vitest';
import { Shops, WARM } from './shops.ts';

it('tells each of 50 managers of their own shop only, with one rule', async () => {
  const shops = await Shops.start();
  onTestFinished(() => shops.stop());
  const names = Array.from({ length: 50 }, (_, at) => `Store${String(at).padStart(2, '0')}`);
  const phones: (() => string[])[] = [];
  for (const name of names) phones.push(await shops.open(name, `manager-of-${name}`));
  await shops.site.add({ when: WARM, notifiesScopes: true });
  const heard = () => phones.map((phone) => phone().map((text) => [...new Set(text.match(/Store\d+/g))].join()));
  const fridges = names.map((name) => `${name}-fridge`);

  await shops.report(9, fridges.slice(0, 1));
  expect(heard()).toEqual(names.map((name, at) => (at === 0 ? [name] : [])));
  await shops.report(9, fridges, 65_000);
  expect(heard()).toEqual(names.map((name) => [name]));
  await shops.report(2, fridges, 65_000);
  expect(heard()).toEqual(names.map((name) => [name, name]));
});
