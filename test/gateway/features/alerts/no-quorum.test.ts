import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { Site } from './site.ts';

const S = 1_000;
const WARM = 'temperature > -15';
const [ONE, TWO] = ['gateway-1', 'gateway-2'];
let site: Site;

beforeEach(async () => {
  site = await Site.start();
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

async function report(temperature: number, thenMs = 2 * S, via = ''): Promise<void> {
  site.send('freezer', { temperature }, { via });
  await site.pass(thenMs);
}

async function killLeader(): Promise<void> {
  site.cutOff.add(TWO);
  await site.kill(ONE);
}

async function restore(): Promise<void> {
  site.boot(ONE);
  site.cutOff.clear();
  await site.pass(12 * S);
}

async function history(name = ONE): Promise<string[]> {
  return (await site.serviceOf(name).history({ limit: 100 })).map(({ state }) => state).reverse();
}

describe('automations', () => {
  const fault = (automation: string) => ({
    code: 'AUTOMATION_FAULT',
    automationFaults: [{ kind: 'note', text: `${automation} is locked out` }],
    automation,
    reason: `${automation} is locked out`,
  });

  it.each([true, false])('have an alert each (quorum: %s)', async (hasQuorum) => {
    expect((await site.add({ when: 'automation fault', exclude: ['test'] })).warnings).toEqual([]);
    if (!hasQuorum) await killLeader();
    for (const names of [['heat', 'test'], ['heat', 'fan'], ['fan']]) {
      site.problems = names.map(fault);
      await site.pass(25 * S);
    }
    expect(site.summaries).toEqual([
      'firing: heat is locked out.',
      'firing: fan is locked out.',
      'resolved: The automation heat no longer has a fault',
    ]);
  });

  it.each([
    ['automation fault', 'rule'],
    ['node down', 'rule'],
    [WARM, 'site'],
  ])('that are unconfirmed after a restart notify once, given a rule %s', async (when, rule) => {
    await site.add({ when });
    await site.pass(6 * S);
    await killLeader();
    await site.kill(TWO);
    site.problems = [{ code: 'AUTOMATION_UNCONFIRMED', reason: 'heat is unconfirmed' }];
    site.boot(TWO);
    await site.pass(60 * S);
    expect(await site.service.rules()).toMatchObject([{ isUnconfirmed: true }]);
    site.problems = [];
    await restore();
    expect(site.sent.filter((each) => each.when === 'automation fault')).toMatchObject([
      { rule, state: 'firing', summary: 'heat is unconfirmed' },
      { rule, state: 'resolved' },
    ]);
    expect((await site.service.rules())[0]?.isUnconfirmed).toBeUndefined();
  });
});

describe('the survivor of two', () => {
  it('notifies a threshold and its recovery, and the history has both when the quorum returns', async () => {
    await site.add({ when: WARM });
    await killLeader();
    await report(0, 15 * S);
    expect(site.states).toEqual(['firing']);
    expect(await site.service.view()).toMatchObject({
      active: [{ device: 'freezer', state: 'firing' }],
      rules: [{ warnings: [expect.stringContaining('gateway-2 cannot reach gateway-1')] }],
    });
    await report(-20);
    await restore();
    expect(site.states).toEqual(['firing', 'resolved']);
    expect(await history()).toEqual(['firing', 'resolved']);
    expect(await site.serviceOf(ONE).view()).toMatchObject({ active: [], deliveries: { delivered: 2, queued: 0 } });
  });

  it('fires a pending alert, whose recovery follows with the quorum', async () => {
    await site.add({ when: WARM, forMs: 20 * S });
    await report(0);
    await killLeader();
    await site.pass(20 * S);
    expect(site.states).toEqual(['firing']);
    await restore();
    await report(-20);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('sends the recovery of an earlier alert once', async () => {
    await site.add({ when: WARM });
    await report(0);
    await killLeader();
    await report(-20, 15 * S);
    expect(site.states).toEqual(['firing', 'resolved']);
    await restore();
    await report(-20);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('notifies a silent device, the dead node and the lost quorum, and their recoveries', async () => {
    await site.add({ name: 'quiet', when: 'silent', forMs: 20 * S });
    await site.add({ name: 'nodes', when: 'node down' });
    await report(-20, 0);
    await killLeader();
    await site.pass(33 * S);
    expect(site.summaries.sort()).toEqual([
      'firing: The gateways have lost their quorum: gateway-2 cannot reach gateway-1',
      expect.stringMatching(/^firing: freezer has been silent/),
      'firing: gateway-1 is down',
    ]);
    await report(-20, 0);
    await restore();
    expect(site.summaries.slice(3).sort()).toEqual([
      'resolved: The gateways have a quorum again',
      'resolved: freezer is reporting again',
      'resolved: gateway-1 is up again',
    ]);
  });

  it('respects a silence, and notifies at its end', async () => {
    await site.add({ when: WARM });
    await site.settle(site.service.silence('rule', { forMs: 30 * S }, 'ada'));
    await killLeader();
    await report(0, 25 * S);
    expect(site.sent).toEqual([]);
    await site.pass(10 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('hands undelivered notifications to the leader', async () => {
    await site.add({ when: WARM });
    await killLeader();
    site.isBrokerUp = false;
    await report(0, 15 * S);
    await restore();
    site.isBrokerUp = true;
    await site.pass(30 * S);
    expect(site.sent).toMatchObject([{ id: site.attempts[0]?.id }]);
  });

  it('boots alone with the rules from its disk, and remembers what it notified', async () => {
    await site.add({ when: WARM });
    await site.pass(6 * S);
    await killLeader();
    for (const temperature of [0, -20]) {
      await site.kill(TWO);
      site.boot(TWO);
      await report(temperature, 20 * S);
    }
    expect(site.states).toEqual(['firing', 'resolved']);
    await site.kill(TWO);
    site.boot(TWO);
    await restore();
    expect(await history()).toEqual(['firing', 'resolved']);
    expect(site.states).toHaveLength(2);
  });
});

describe('a partition', () => {
  beforeEach(() => {
    site.isPartitioned = true;
    site.cutOff.add(TWO);
  });

  async function heal(): Promise<void> {
    site.isPartitioned = false;
    site.cutOff.clear();
    await site.pass(12 * S);
  }

  it('has both sides notify a reading under one id, which the history has once', async () => {
    await heal();
    await site.add({ when: WARM });
    await site.pass(S);
    site.isPartitioned = true;
    site.cutOff.add(TWO);
    site.send('freezer', { temperature: 0 }, { via: TWO });
    await report(0, 15 * S, ONE);
    expect(site.sent).toMatchObject([{ state: 'firing' }, { id: site.sent[0]?.id }]);
    await heal();
    await report(-20);
    expect(await history(TWO)).toEqual(['firing', 'resolved']);
    expect(site.states).toEqual(['firing', 'firing', 'resolved']);
  });

  it('repeats a recovery that the other side may have overtaken with its alarm', async () => {
    await heal();
    await site.add({ when: WARM });
    await site.pass(S);
    site.isPartitioned = true;
    site.cutOff.add(TWO);
    site.send('freezer', { temperature: 0 }, { via: TWO });
    await report(0, 15 * S, ONE);
    await report(-20, 2 * S, TWO);
    await heal();
    expect(site.states).toEqual(['firing', 'firing', 'resolved', 'resolved']);
    expect(site.sent.at(-1)).toMatchObject({
      device: 'freezer',
      summary: 'freezer: no longer temperature > -15',
    });
    expect(await history(TWO)).toEqual(['firing', 'resolved', 'resolved']);
  });

  it.each([1, 2, 3, 4])('ends with every alert recovered and one history, seed %i', async (seed) => {
    const random = seededRandom(`partition-${seed}`);
    await heal();
    await site.add({ when: WARM, forMs: random.below(2) * 3 * S });
    for (let round = 0; round < 3; round++) {
      await site.pass(S);
      site.isPartitioned = true;
      site.cutOff.add(TWO);
      for (let sent = 0; sent < 12; sent++) {
        const reading = { temperature: random.below(2) * -20 };
        site.send(`d-${random.below(6)}`, reading, { via: random.below(2) ? ONE : TWO });
        await site.pass(random.below(4 * S));
      }
      await heal();
    }
    for (let device = 0; device < 6; device++) site.send(`d-${device}`, { temperature: -20 });
    // The recovery of an alert that has flapped is held back for up to 15 minutes.
    await site.pass(5 * S);
    site.clock.advance(900 * S);
    await site.pass(20 * S);
    const last = new Map(site.sent.map(({ device, state }) => [device, state]));
    expect(new Set(last.values())).toEqual(new Set(['resolved']));
    expect((await site.serviceOf(TWO).view()).active).toEqual([]);
    expect(await history(TWO)).toHaveLength(new Set(site.sent.map(({ id }) => id)).size);
  });
});

it('has one of two gateways that reach each other notify', async () => {
  await site.add({ when: WARM, forMs: 20 * S });
  await site.add({ name: 'nodes', when: 'node down' });
  await report(0);
  site.cutOff.add(ONE).add(TWO);
  await site.pass(40 * S);
  expect(site.summaries).toEqual([
    expect.stringMatching(/^firing: freezer/),
    'firing: gateway-1 cannot write to the KV store (COORDINATION_UNAVAILABLE)',
  ]);
});

it('names a full disk, not the quorum, and keeps notifying', async () => {
  await site.add({ when: WARM });
  await site.add({ name: 'nodes', when: 'node down' });
  site.fullDisks.add(ONE);
  await report(0, 45 * S);
  site.fullDisks.clear();
  await site.pass(10 * S);
  expect(site.summaries).toEqual([
    expect.stringMatching(/^firing: freezer/),
    'firing: The disk of gateway-1 is full, so changes cannot be saved',
    'resolved: Changes can be saved again',
  ]);
});
