import { afterEach, describe, expect, test } from 'vitest';
import { runsFrom } from '../../../../cli/commands/automation/times.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { MINUTE_MS } from '../../../../core/base/time/units.ts';
import { DAYS } from '../../../../core/protocol/automations/automation-runs.ts';
import { sweep } from '../../../support/tier.ts';
import { Site } from './site.ts';

const WATER = { name: 'water', when: undefined, devices: [] };
const timesOf = (at: string[], ...minutes: number[]) => ({
  ...WATER,
  ...runsFrom({ at, duration: minutes.map((each) => each * MINUTE_MS) }),
});
let site: Site;
afterEach(() => site?.stop());

/**
 * Three nights that start on Saturday at 23:30 in Berlin: daylight saving time begins, ends, or does not change. `elapsed` converts a local
 * time, given in minutes after 23:30 (150 is 02:00), to the minutes that have really passed.
 */
const NIGHTS = [
  { from: '2027-03-27T22:30Z', elapsed: (clock: number) => (clock < 150 ? clock : Math.max(150, clock - 60)) },
  { from: '2027-10-30T21:30Z', elapsed: (clock: number) => (clock < 210 ? clock : clock + 60) },
  { from: '2027-06-12T21:30Z', elapsed: (clock: number) => clock },
];
const SEEDS = Array.from({ length: sweep(2, 18) }, (_, at) => Number(process.env['LATTICE_TEST_SEED'] ?? 0) + at);

test.each(SEEDS)(
  'a valve is on just during its runs, through restarts and failovers (seed %i) [full]',
  async (seed) => {
    const random = seededRandom(seed);
    const { from, elapsed } = NIGHTS[seed % NIGHTS.length]!;
    const near = (least: number): number => least + random.below(10);
    // Each scheduled run is [start in minutes after 23:30, duration in minutes]. The first spans midnight, the second lies within the
    // first, and the third starts near the end of the first. The fourth is in the hour of the clock change, and the fifth is at any time.
    const runs = [
      [near(10), near(35)],
      [near(22), 2],
      [near(35), near(25)],
      [near(175), near(1)],
      [near(5) + random.below(210), near(1)],
    ] as const;
    const days = seed < NIGHTS.length ? DAYS : [['Sat'], ['Sun'], DAYS][random.below(3)]!;
    const spans = runs
      .filter(([clock]) => days.includes(clock < 30 ? 'Sat' : 'Sun'))
      .map(([clock, minutes]) => [elapsed(clock), elapsed(clock) + minutes] as const);
    const at = runs.map(([clock]) => new Date((clock - 30) * MINUTE_MS).toISOString().slice(11, 16));
    site = await Site.start(2);
    site.stepClock(Date.parse(from) - site.clock.wallMs());
    const duration = runs.map(([, minutes]) => minutes * MINUTE_MS);
    await site.add({ ...WATER, ...runsFrom({ at, days, duration }), deviceTimerMs: 20_000 });
    const passTo = (minute: number) => site.pass(Date.parse(from) + minute * MINUTE_MS - site.clock.wallMs());
    for (let minute = 1; minute < elapsed(240); minute++) {
      await passTo(minute - 0.1);
      const isEdge = spans.some((span) => span.includes(minute));
      const fault = random.below(isEdge ? 5 : 60);
      const down = ['gateway-1', 'gateway-2'].filter((name) => !site.nodes.has(name));
      const hit = fault > 3 ? [] : fault < 2 ? site.actors : [...site.nodes.keys()];
      const [wasOn, toggles] = [site.isOn, site.toggles.length];
      if (down.length > 0) for (const name of down) site.boot(name);
      else if (fault % 2) await site.shutDown(...hit);
      else for (const name of hit) site.kill(name);
      await passTo(minute + 0.5);
      const isDue = site.nodes.size > 0 && spans.some(([start, end]) => start <= minute && minute < end);
      expect(site.isOn, `minute ${minute} of ${JSON.stringify(spans)}`).toBe(isDue);
      if (down.length + hit.length === 0) expect(site.toggles.length - toggles).toBe(Number(wasOn !== isDue));
    }
  },
);

describe('during the second run of the day', () => {
  async function running() {
    site = await Site.start();
    const added = await site.add(timesOf(['06:00', '13:00'], 60, 2));
    await site.pass(1_000);
    expect(site.isOn).toBe(true);
    return added;
  }

  test('removing its time switches off', async () => {
    const { revision } = await running();
    await site.add({ ...timesOf(['06:00'], 60), revision });
    expect(site.toggles).toEqual([true, false]);
  });

  test('a node that crashed switches off when it returns too late', async () => {
    await running();
    site.kill('gateway-1');
    await site.pass(3 * MINUTE_MS);
    site.boot('gateway-1');
    await site.pass(10_000);
    expect(site.toggles).toEqual([true, false]);
  });

  test('a clock that is set back to the first does not prolong it', async () => {
    await running();
    site.stepClock(-420 * MINUTE_MS);
    await site.pass(2 * MINUTE_MS);
    expect(site.toggles).toEqual([true, false]);
  });
});

describe('the advice', () => {
  const both = '--at 06:00 --duration 10m --at 18:30 --duration 5m';
  test.each([
    [
      timesOf(['06:00'], 10),
      { ...timesOf(['18:30'], 5), name: 'evening' },
      `Add water again with --replace and all its times: ${both}`,
    ],
    [timesOf(['06:00'], 10), timesOf(['18:30'], 5), `To keep its times too: ${both}`],
    [
      { ...WATER, between: ['6:00-7:00'] },
      { ...WATER, name: 'b', between: ['8:00-9:00'] },
      '--between 6:00-7:00,8:00-9:00',
    ],
    [{}, timesOf(['06:00'], 10), 'only while both its schedule and its condition allow'],
  ])('for a second automation suits both (%#)', async (first, second, advice) => {
    site = await Site.start();
    await site.add(first);
    await expect(site.add(second)).rejects.toThrow(advice);
  });

  test('to join conditions works with two sensors', async () => {
    site = await Site.start();
    await site.add();
    const advice = await site.add({ name: 'damp', when: 'humidity > 80', devices: ['shed'] }).catch(String);
    const when = /as in (.*?)\./.exec(`${advice}`)![1]!.replace('SENSOR', 'greenhouse').replace('OTHER', 'shed');
    await site.add({ when, replace: true });
    site.send('shed', { humidity: 90 });
    await site.hold(20, 2_000);
    expect(site.isOn).toBe(true);
  });

  test("names a renamed device's outputs by its present name", async () => {
    site = await Site.start();
    site.describe('strip-renamed', { relay: false }, 'tasmota');
    await expect(site.add({ switch: 'strip-renamed:9' })).rejects.toThrow('choose from strip-renamed:relay');
  });
});

test.each([
  [{ at: ['24:00'] }, '23:59'],
  [{ at: ['6:00'], days: ['mon-fri'] }, 'List the days'],
  [{ cron: ['0 6 * * *'], days: ['mon'] }, 'needs --at'],
  [{ at: ['6:00'], cron: ['0 7 * * *'] }, 'either'],
  [{ at: ['6:00', '7:00', '8:00'], duration: [1_000, 2_000] }, 'one for each'],
])('refuses %j', (flags, text) => expect(() => runsFrom(flags)).toThrow(text));
