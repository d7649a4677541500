import { expect, it } from 'vitest';
import { Site } from '../site.ts';

it('adds a rule on a new site whose gateway has not begun the audit log yet', async () => {
  const site = await Site.start(undefined, { hasAuditLog: false });
  expect(await site.add({ when: 'temperature > 8' })).toMatchObject({ name: 'rule' });
  site.send('fridge', { temperature: 9 });
  await site.pass(5_000);
  expect(site.states).toEqual(['firing']);
});

it("keeps a rule's alerts through the rename of its location", async () => {
  const site = await Site.start();
  const rename = { kind: 'location', from: 'Shop', to: 'Store', by: 'ada' } as const;
  const report = (temperature = 9) => {
    site.send('warm', { temperature });
    site.send('strayed', { temperature: 4 });
    return site.pass(120_000);
  };
  for (const device of ['warm', 'strayed']) await site.label(device, { location: 'Shop' });
  await site.add({ when: 'temperature > 8', locations: ['shop'] });
  await report();
  for (const step of [
    () => site.label('strayed', { location: 'Yard' }),
    () => site.settle(site.service.collections.move({ ...rename, keepsFrom: true })),
    () => site.label('warm', { location: 'Store' }),
    () => site.settle(site.service.collections.move(rename)),
  ]) {
    await step();
    await report();
    expect(site.states).toEqual(['firing', 'firing']);
  }
  await report(4);
  expect(site.sent.slice(2)).toMatchObject([{ state: 'resolved', device: 'warm' }]);
  expect(await site.service.rules()).toMatchObject([{ locations: ['Store'] }]);
});

it("takes a silence along, so that it does not cover the old name's next device", async () => {
  const site = await Site.start();
  await site.add({ when: 'temperature > 8' });
  await site.settle(site.service.silence('rule', { forMs: 3_600_000, device: 'fridge' }, 'ada'));
  await site.moveDevice('fridge', 'spare');
  for (const device of ['fridge', 'spare']) site.send(device, { temperature: 9 });
  await site.pass(5_000);
  expect(site.sent).toMatchObject([{ state: 'firing', devices: ['fridge'] }]);
});
