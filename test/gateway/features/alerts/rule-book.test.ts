import { expect, it } from 'vitest';
import { Site } from './site.ts';

it('adds a rule on a new site whose gateway has not begun the audit log yet', async () => {
  const site = await Site.start(undefined, { hasAuditLog: false });
  expect(await site.add({ when: 'temperature > 8' })).toMatchObject({ name: 'rule' });
  site.send('fridge', { temperature: 9 });
  await site.pass(5_000);
  expect(site.states).toEqual(['firing']);
});
