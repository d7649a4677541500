import { afterEach, beforeEach, expect, test } from 'vitest';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { Site } from './site.ts';

let site: Site;
const RULE = { when: 'action == single', devices: ['button'] };
const press = async (action: string, ms: number, options?: Parameters<Site['send']>[2]) => {
  site.send('button', { action }, options);
  await site.pass(ms);
};
beforeEach(async () => {
  site = await Site.start();
  site.describe('button', { battery: 90 }, 'zigbee2mqtt');
});
afterEach(() => site.stop());

test('each occurrence starts a run, and no event is no fault', async () => {
  await site.add({ ...RULE, minOnMs: 10_000 });
  await site.pass(5_000);
  expect(site.service.problems()).toEqual([]);
  site.send('button', { action: 'single' });
  await press('', 9_000);
  expect(site.toggles).toEqual([true]);
  await site.pass(3_000);
  await press('double', 1_000);
  await press('single', 12_000);
  expect([site.toggles, site.service.problems()]).toEqual([[true, false, true, false], []]);
});

test('an occurrence runs the actions again, but its retry does not', async () => {
  await site.add({ ...RULE, onEnter: ['publish bell ring'] });
  await press('single', 500);
  await press('single', 500);
  await press('single', 5_000, { ageMs: 500 });
  expect(site.actions).toHaveLength(2);
});

test('an old occurrence causes no command, even under a condition that no event would meet', async () => {
  await press('single', 500);
  await site.add({ ...RULE, when: 'action != double' });
  await press('single', 5_000, { ageMs: 60_000 });
  await press('single', 5_000, { flags: FLAGS.history });
  expect(site.toggles).toEqual([]);
});

test('one event switches on until another', async () => {
  await site.add({ ...RULE, until: 'action == double' });
  await press('single', 30_000);
  expect(site.toggles).toEqual([true]);
  await press('double', 5_000);
  expect(site.toggles).toEqual([true, false]);
});
