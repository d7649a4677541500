import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { firstOf, sweep } from '../../../support/tier.ts';
import { Site } from './site.ts';

const RULE = { minOnMs: 20_000, minOffMs: 30_000, maxRunMs: 90_000, staleMs: 40_000 };
/** The longest time without an acting gateway while one is running, and the error of a timer that has moved between gateways. */
const SLACK_MS = { takeover: 17_000, timer: 600 };
/** After a crash, the saved inputs may be this much older than the last reading. */
const SAVE_MS = RULE.staleMs / 4 + 2_000;
const FIRST_SEED = Number(process.env['LATTICE_TEST_SEED'] ?? 1);
const SEEDS = Array.from({ length: Number(process.env['LATTICE_SIM_SEEDS'] ?? 3) }, (_, at) => FIRST_SEED + at);

/** Runs 20 minutes with faults. Every third seed also keeps the gateways apart, so that they miss each other's changes. */
async function simulate(seed: number): Promise<void> {
  const random = seededRandom(`automations-${seed}`);
  const chance = (perSecond: number): boolean => random.next() < perSecond;
  const pick = (): string => `gateway-${1 + random.below(2)}`;
  const hasPartitions = seed % 3 === 0;
  const site = await Site.start(2);
  await site.add({ ...RULE, onEnter: ['publish a/b enter'], onLeave: ['publish a/b leave'] });
  const world = { temperature: 25, isSensorDead: false, isFlapping: false, loss: 0, liveMs: 0, hotMs: 0, upMs: 0 };
  site.hasQuorum = () => false;
  site.isLost = () => chance(world.loss);
  let [checked, run, starts] = [0, { isOn: false, atMs: Number.NEGATIVE_INFINITY }, 0];
  let repairedAt = 0;
  const repairs = new Map<number, () => void>();
  for (let second = 0; second < 1_200; second++) {
    if (chance(0.02)) world.temperature = [25, 29.8, 35, 35][random.below(4)] as number;
    if (chance(world.isSensorDead ? 0.02 : 0.005)) world.isSensorDead = !world.isSensorDead;
    if (chance(0.01)) [world.isFlapping, world.loss] = [chance(0.3), chance(0.4) ? 0.6 : 0];
    if (world.isFlapping && chance(0.3)) site.setRelay(!site.isOn);
    if (chance(0.004) && site.nodes.size === 2 && repairs.size === 0)
      site.stepClock((chance(0.5) ? 1 : -1) * 7_200_000);
    if (chance(0.03)) site.send('greenhouse', { temperature: 50 }, { flags: FLAGS.history | FLAGS.fed });
    if (chance(0.03))
      for (const backlog of chance(0.5) ? [{ ageMs: 80_000 }, { ageMs: 40_000 }] : [{ waitedMs: 3e6 }])
        site.send('greenhouse', { temperature: 50 }, backlog);
    if (repairs.has(second)) repairedAt = second;
    repairs.get(second)?.();
    repairs.delete(second);
    // A gateway that returns needs a moment with its peer to learn what it missed.
    if (repairs.size === 0 && (hasPartitions || second > repairedAt + 1) && chance(0.03)) {
      const [name, kind, end] = [pick(), random.below(hasPartitions ? 4 : 3), second + 4 + random.below(50)];
      const boot = (each: string): void => site.boot(each);
      if (kind === 0) repairs.set(end, site.freeze(name));
      else if (kind === 1) {
        site.kill(name);
        repairs.set(end, () => boot(name));
      } else if (kind === 2) {
        // A power cut, after which one node is much later than the other.
        for (const each of ['gateway-1', 'gateway-2']) site.kill(each);
        repairs.set(second + 2, () => boot(name)).set(end, () => boot(name.endsWith('1') ? 'gateway-2' : 'gateway-1'));
      } else {
        site.partition = { sensor: pick(), plug: pick() };
        repairs.set(end, () => (site.partition = undefined));
      }
    }
    if (!world.isSensorDead && second % 2 === 0) {
      site.send('greenhouse', { temperature: world.temperature });
      if (site.nodes.size > 0) world.liveMs = site.nowMs;
      if (world.temperature > 30) world.hotMs = site.nowMs;
    }
    await site.pass(1_000);
    const at = `second ${second}`;
    if (site.actors.length === 0) world.upMs = site.nowMs;
    if (!hasPartitions) expect(site.actors.length, at).toBeLessThanOrEqual(1);
    for (const command of site.commands.slice(checked)) {
      // Expiry: no `on` without a fresh live reading, and no start without a hot one.
      if (command.isOn) expect(command.atMs - world.liveMs, at).toBeLessThan(RULE.staleMs + SLACK_MS.timer);
      if (command.isOn === run.isOn) continue;
      if (!hasPartitions) {
        const heldMs = command.atMs - run.atMs + SLACK_MS.timer;
        if (command.isOn) expect(heldMs, at).toBeGreaterThan(RULE.minOffMs);
        else if (heldMs < RULE.minOnMs) expect(site.nowMs - world.liveMs, at).toBeGreaterThan(RULE.staleMs - SAVE_MS);
        if (command.isOn) expect(world.hotMs, at).toBeGreaterThan(0);
      }
      [run, starts] = [command, starts + Number(command.isOn)];
    }
    checked = site.commands.length;
    // While a gateway acts, the limits hold to the second. A partition may hide the start of a run from the plug's side.
    if (run.isOn && site.nowMs - world.upMs > (hasPartitions ? SLACK_MS.takeover : 1_000)) {
      expect(site.nowMs - run.atMs, at).toBeLessThan(RULE.maxRunMs * (hasPartitions ? 2 : 1) + 1_000);
      expect(site.nowMs - world.liveMs, at).toBeLessThan(RULE.staleMs + 1_000);
    }
  }
  for (const repair of repairs.values()) repair();
  world.loss = 0;
  site.hasQuorum = () => true;
  await site.hold(25, 100_000);
  site.setRelay(site.isOn);
  await site.hold(25, 70_000);
  expect([site.isOn, site.actors.length, site.service.problems()]).toEqual([false, 1, []]);
  await site.hold(35);
  expect(site.isOn).toBe(true);
  if (!hasPartitions) {
    expect(site.actions.filter((text) => text.endsWith('enter')).length).toBeLessThanOrEqual(starts + 1);
    expect(site.actions.filter((text, at) => text === site.actions[at - 1])).toEqual([]);
  }
  expect(starts).toBeGreaterThan(0);
  expect(site.errors).toEqual([]);
  site.stop();
}

describe('with lost commands, a flapping relay, a dead sensor, crashes, stalls, partitions, clock steps and backfill', () => {
  test.each(firstOf(SEEDS))('the timers hold and no command is late (seed %i)', simulate);
});

const LOSSES: Record<string, (site: Site) => unknown> = {
  link: (site) => (site.isLost = () => true),
  crash: (site) => site.stop(),
  freeze: (site) => [...site.nodes.keys()].map((name) => site.freeze(name)),
};

/** Runs a plug and a Pi's pump with their default timers, until the link or the site is lost for good at a random moment. */
async function lose(loss: string, seed: number): Promise<void> {
  const random = seededRandom(`loss-${loss}-${seed}`);
  const site = await Site.start(1 + random.below(2));
  site.update('plug', { meta: { software: '14.2.0(tasmota)' } });
  site.update('shed', { meta: { outputs: ['pump'], hasLeases: true } });
  const switches = [
    { name: 'plug', isOn: () => site.isOn },
    { name: 'shed', isOn: () => site.pump.isOn === true },
  ].map((each, at) => ({ ...each, maxRunMs: (seed + at) % 2 ? 90_000 : undefined, offMs: 0, manualEndMs: 0 }));
  for (const { name, maxRunMs } of switches) await site.add({ name, switch: name, maxRunMs });
  let [temperature, lostMs] = [35, Number.POSITIVE_INFINITY];
  const pass = async (): Promise<void> => {
    if (lostMs > site.nowMs || loss === 'link') site.send('greenhouse', { temperature });
    await site.pass(1_000);
    for (const each of switches) {
      if (!each.isOn()) each.offMs = site.nowMs;
      const limitMs = Math.min(
        each.offMs + (each.maxRunMs ?? Number.POSITIVE_INFINITY),
        each.manualEndMs > lostMs ? each.manualEndMs : lostMs + 300_000,
      );
      // A timer is rounded up to a second, lasts another after an override, and is sampled once a second.
      if (each.isOn()) expect(site.nowMs, each.name).toBeLessThan(limitMs + 3_000);
    }
  };
  for (const each of switches) each.offMs = site.nowMs;
  for (let left = random.below(400); left > 0 || !switches.every(({ isOn }) => isOn()); left--) {
    if (random.next() < 0.02) temperature = temperature === 35 ? 20 : 35;
    const each = switches[random.below(100)];
    if (each) {
      await site.settle(site.service.switch(each.name, { state: 'on', forMs: 40_000 }, 'ada'));
      each.manualEndMs = site.nowMs + 40_000;
    }
    await pass();
  }
  lostMs = site.nowMs;
  LOSSES[loss]?.(site);
  while (site.nowMs < lostMs + 305_000) await pass();
  expect(switches.map(({ isOn }) => isOn())).toEqual([false, false]);
  site.stop();
}

test.each(
  Object.keys(LOSSES).flatMap((loss) => Array.from({ length: sweep(1, 10) }, (_, at) => [loss, FIRST_SEED + at])),
)('every switch with a timer or a lease is off within its limit after the loss for good (%s, seed %i)', lose);
