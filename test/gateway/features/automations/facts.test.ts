import { afterEach, describe, expect, test, vi } from 'vitest';
import type { Automation } from '../../../../core/protocol/automations/automations.ts';
import { SENTENCES } from '../../../../core/protocol/wording/automation-text.ts';
import {
  needsResume,
  problemText,
  reasonText,
  warningTexts,
} from '../../../../dashboards/console/web/pages/automations/facts.ts';
import type { Rows } from '../../../../dashboards/console/web/pages/automations/form.ts';
import { chosenUnits } from '../../../../dashboards/console/web/units.ts';
import { scopedView } from '../../../../gateway/features/automations/views.ts';
import { Site } from './site.ts';

const ORIGINAL = { ...SENTENCES };
const ROWS = [
  { id: 'greenhouse', name: 'Tunnel', values: { temperature: 20 } },
  { id: 'plug', name: 'Fan 1', values: { relay: false } },
] as unknown as Rows;
let site: Site;
const fan = () => site.service.view().automations[0] as Automation;
const scoped = () => site.service.outputs('plug').map(scopedView)[0];
const history = () => site.service.history({ limit: 100 });
const reword = (sentence: () => string) =>
  Object.assign(SENTENCES, Object.fromEntries(Object.keys(SENTENCES).map((kind) => [kind, sentence])));
afterEach(() => {
  site.stop();
  Object.assign(SENTENCES, ORIGINAL);
  chosenUnits.own = undefined;
});

/** Takes an automation through its states, and returns everything that was decided, without any sentence. */
async function decisions() {
  site = await Site.start();
  const seen: { resume: boolean; scoped: string | undefined; facts: unknown }[] = [];
  const hold = async (temperature: number | undefined, ms: number) => {
    await (temperature === undefined ? site.pass(ms) : site.hold(temperature, ms));
    const [{ reasonFact, problemFacts }, limited] = [fan(), scoped()];
    expect(JSON.stringify(limited)).not.toContain('greenhouse');
    const facts = [reasonFact, problemFacts, limited?.problemFacts, site.isOn];
    seen.push({ resume: needsResume(fan()), scoped: limited?.reasonFact?.kind, facts });
  };
  // The window ends two minutes after the site starts.
  const limits = { forMs: 2_000, minOnMs: 5_000, minOffMs: 8_000, maxRunMs: 20_000, staleMs: 10_000 };
  await site.add({ ...limits, hysteresis: 3, between: ['12:00-13:02'], onLeave: ['publish valve close'] });
  await hold(undefined, 1_000);
  await hold(35, 1_000);
  await hold(35, 3_000);
  const tested = vi.spyOn(SENTENCES, 'inBand');
  await site.service.test('fan', [['temperature', '29']], undefined);
  const isInBand = tested.mock.calls.length === 1;
  tested.mockRestore();
  await hold(20, 1_000);
  await hold(20, 5_000);
  await hold(35, 3_000);
  await hold(undefined, 12_000);
  site.isLost = () => true;
  await hold(35, 10_000);
  site.isLost = () => false;
  await hold(35, 25_000);
  await hold(35, 45_000);
  await site.settle(site.service.switch('plug', { state: 'on' }, 'ada'));
  await hold(35, 1_000);
  await site.settle(site.service.switch('plug', { state: 'off' }, 'bob'));
  await site.settle(site.service.switch('plug', { state: 'off' }, 'eve'));
  await site.settle(site.service.setPaused('fan', true, 'ada'));
  await hold(35, 1_000);
  const events = history().map(({ event, reasonFact }) => [event, reasonFact]);
  site.stop();
  return { seen, events, toggles: site.toggles, actions: site.actions, isInBand };
}

describe('changing every sentence', () => {
  let serial = 0;
  test.each([
    ['to the same word', () => 'x'],
    ['to our other phrases', () => 'locked out: the condition holds (a@b is 1): safe state'],
    ['each time it is used', () => `sentence ${serial++}`],
  ])('%s changes no decision', async (_, sentence) => {
    const expected = await decisions();
    expect(expected.isInBand).toBe(true);
    expect(expected.seen.map(({ scoped, resume }) => `${scoped}${resume ? ', Resume' : ''}`)).toEqual([
      'hiddenInput',
      'condition',
      'condition',
      'minOn',
      'condition',
      'minOff',
      'hiddenInput',
      'condition',
      'maxRun, Resume',
      'offSchedule',
      'manual',
      'manual, Resume',
    ]);
    reword(sentence);
    expect(await decisions()).toEqual(expected);
  });

  test("in the gateway leaves the console's labels and units as they are", async () => {
    reword(() => 'x');
    site = await Site.start();
    await site.add();
    await site.hold(35);
    const [event] = history();
    Object.assign(SENTENCES, ORIGINAL);
    chosenUnits.own = 'us';
    expect([event?.reason, reasonText(event!, ROWS)]).toEqual(['x', 'Temperature at Tunnel is 95.0 °F']);
  });
});

test('labels and names that look like our phrases stay text', async () => {
  const label = 'temperature@greenhouse is 5; plug:relay --replace, run `lattice automation resume x`';
  const user = 'the condition holds temperature@greenhouse: safe state';
  site = await Site.start();
  await site.add({ label });
  expect(problemText(fan(), ROWS)).toBe(`${label} has no fresh reading of Temperature at Tunnel`);
  expect(needsResume(fan())).toBe(false);
  await site.settle(site.service.switch('plug', { state: 'on' }, user));
  expect([reasonText(fan(), ROWS), scoped()?.reason]).toEqual([`switched by ${user}`, `switched by ${user}`]);
  site.update('plug', { availability: 'offline' });
  expect(warningTexts(fan(), ROWS)).toEqual(['Fan 1 is offline.']);
});

test('a history entry keeps a few readings of many', async () => {
  site = await Site.start();
  await site.add({ devices: ['bed-*'] });
  for (let bed = 1; bed <= 9; bed++) site.send(`bed-${bed}`, { temperature: 35 });
  await site.pass(250);
  expect(reasonText(history()[0]!, [])).toMatch(/^temperature@bed-1 is 35, .*bed-4 is 35 and 5 more$/);
  expect(history()[0]?.reason).toMatch(/^the condition holds \(temperature@bed-1 is 35, .*bed-4 is 35 and 5 more\)$/);
});
