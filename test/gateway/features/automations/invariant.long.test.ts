import { expect, test } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { firstOf, sweep } from '../../../support/tier.ts';
import { Site } from './site.ts';

/*
 * A seeded simulation of a heater with several inputs. A plain model says when the heater may start and stay on. An input that is
 * stale is NaN in the model, so that each of its comparisons is false.
 */

type Values = Record<'greenhouse' | 'room' | 'solar' | 'door', number>;

const RULES = [
  {
    rule: { when: 'temperature < 15 and temperature@room < 19 and contact@door == true' },
    starts: (v: Values) => v.greenhouse < 15 && v.room < 19 && v.door === 1,
    holds: (v: Values) => v.greenhouse < 15.5 && v.room < 19.5 && v.door === 1,
  },
  {
    rule: { when: 'temperature < 15 and power@solar > 2000', until: 'temperature > 18 or power@solar < 1000' },
    starts: (v: Values) => v.greenhouse < 15 && v.solar > 2_000,
    holds: (v: Values) => v.greenhouse <= 18 && v.solar >= 1_000,
  },
  {
    rule: { when: '(temperature < 15 or temperature@room < 19) and not power@solar <= 2000' },
    starts: (v: Values) => (v.greenhouse < 15 || v.room < 19) && v.solar > 2_000,
    holds: (v: Values) => (v.greenhouse < 15.5 || v.room < 19.5) && v.solar > 2_000,
  },
];
const SENSORS = [
  { device: 'greenhouse', metric: 'temperature', choices: [10, 10, 10, 15.2, 15.2, 17, 90] },
  { device: 'room', metric: 'temperature', choices: [12, 12, 12, 19.2, 25] },
  { device: 'solar', metric: 'power', choices: [3_000, 3_000, 3_000, 1_800, 0] },
  { device: 'door', metric: 'contact', choices: [1, 1, 1, 0] },
] as const;
const [A, B] = ['gateway-1', 'gateway-2'];
const [STALE_MS, TIMER_MS] = [10_000, 20_000];
/** How long a switch may lag its inputs, and how long a start or a takeover may take. */
const SLACK_MS = { command: 3_000, takeover: 17_000 };
const FIRST_SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const SEEDS = Array.from(
  { length: Number(process.env['LATTICE_SIM_SEEDS'] ?? sweep(3, 6)) },
  (_, at) => FIRST_SEED + at,
);

test.each(firstOf(SEEDS))('a switch is on only while fresh inputs justify it (seed %i)', async (seed) => {
  const random = seededRandom(`heater-${seed}`);
  const chance = (perSecond: number) => random.next() < perSecond;
  const { rule, starts, holds } = RULES[seed % RULES.length] as (typeof RULES)[number];
  const hasTimer = seed % 2 === 0;
  const site = await Site.start(2);
  // There is a quorum exactly while gateway A runs, since on a real site of two nodes the first is the only Raft voter.
  site.hasQuorum = () => site.nodes.has(A);
  const add = () => site.add({ ...rule, staleMs: STALE_MS, ...(hasTimer && { deviceTimerMs: TIMER_MS }) });
  await add();
  const sensors = SENSORS.map((each) => ({
    ...each,
    value: +each.choices[0],
    isDead: false,
    sent: Number.NaN,
    sentMs: 0,
  }));
  /**
   * The last time at which a fault was injected (`fault`), a gateway may have been running the rule (`up`), the heater was allowed to stay
   * on (`justified`), it had no reason to start (`unwanted`), and its plug restarted (`rebooted`).
   */
  const last = { fault: 0, up: 0, justified: 0, unwanted: 0, rebooted: 0 };
  const world = { hasRule: true, hasRuleOnB: true, hasRunAlone: false, onSeconds: 0 };
  for (let second = 0; second < 2_400; second++) {
    const at = `second ${second}`;
    const isCalm = site.nowMs - last.fault > SLACK_MS.takeover;
    if (isCalm && site.nodes.size === 2) [world.hasRuleOnB, world.hasRunAlone] = [world.hasRule, false];
    if (isCalm && chance(0.03)) {
      const name = chance(0.5) ? A : B;
      const knowsRule = site.nodes.has(A) ? world.hasRule : world.hasRuleOnB;
      if (!site.nodes.has(name)) site.boot(name);
      else if (chance(0.4) && site.nodes.has(A)) {
        await (world.hasRule ? site.settle(site.service.remove('fan', 'ada')) : add());
        world.hasRule = !world.hasRule;
      } else if (chance(0.2) && site.nodes.size === 2) site.stepClock(chance(0.5) ? 7_200_000 : -7_200_000);
      else if (chance(0.5)) site.kill(name);
      else {
        await site.shutDown(...(chance(0.3) ? site.nodes.keys() : [name]));
        if (site.nodes.size === 0 && knowsRule) expect(site.isOn && site.countdown === undefined, at).toBe(false);
      }
      last.fault = last.up = site.nowMs;
    }
    const values = {} as Values;
    for (const sensor of sensors) {
      const { device, metric, choices } = sensor;
      const isContact = device === 'door';
      if (chance(0.02)) sensor.value = choices[random.below(choices.length)] as number;
      if (chance(sensor.isDead ? 0.03 : 0.005)) sensor.isDead = !sensor.isDead;
      if (!sensor.isDead && site.nodes.size > 0 && (!isContact || sensor.value !== sensor.sent)) {
        site.send(device, { [metric]: isContact ? sensor.value === 1 : sensor.value });
        [sensor.sent, sensor.sentMs] = [sensor.value, site.nowMs];
      }
      if (!isContact && chance(0.02))
        site.send(device, { [metric]: choices[0] }, { ageMs: 9e6, flags: FLAGS.history | FLAGS.fed });
      // Only the door contact goes offline when it is dead. The other sensors stay online, and just stop sending values.
      site.update(device, { availability: isContact && sensor.isDead ? 'offline' : 'online' });
      const isFresh = site.nowMs - sensor.sentMs < STALE_MS || (isContact && !sensor.isDead);
      values[device] = isFresh ? sensor.sent : Number.NaN;
    }
    const isAlone = site.nodes.has(B) && !site.nodes.has(A);
    const isDriven = isAlone ? world.hasRuleOnB : site.nodes.has(A) && world.hasRule;
    const isSettled = site.nowMs - last.fault > SLACK_MS.takeover;
    world.hasRunAlone ||= isAlone;
    if (isDriven && isSettled && site.nowMs - last.rebooted > 30_000 && chance(0.01)) {
      site.reboot(chance(0.5));
      last.rebooted = site.nowMs;
      await site.pass(SLACK_MS.command);
      last.justified = last.unwanted = site.nowMs;
    }
    await site.pass(1_000);
    if (isDriven || !isSettled) last.up = site.nowMs;
    if (isDriven && holds(values)) last.justified = site.nowMs;
    if (!isDriven || !starts(values)) last.unwanted = site.nowMs;
    if (!isSettled) continue;
    world.onSeconds += Number(site.isOn);
    // True if no running gateway knows of the heater, so that only its plug's own auto-off timer can switch it off.
    const isOutOfReach = !isDriven && site.nodes.size < 2 && (!site.nodes.has(A) || world.hasRunAlone);
    if (site.isOn && !isOutOfReach) expect(site.nowMs - last.justified, at).toBeLessThan(SLACK_MS.command);
    if (site.isOn && hasTimer) expect(site.nowMs - last.up, at).toBeLessThan(TIMER_MS);
    if (!site.isOn) expect(site.nowMs - last.unwanted, at).toBeLessThan(SLACK_MS.command);
    if (isAlone && isDriven && !world.hasRule)
      expect(
        site.service.problems().map(({ code }) => code),
        at,
      ).toContain('AUTOMATION_UNCONFIRMED');
  }
  expect([world.onSeconds > 0, site.errors]).toEqual([true, []]);
  site.stop();
});
