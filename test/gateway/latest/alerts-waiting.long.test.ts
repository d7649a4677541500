import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { savedSchema } from '../../../gateway/features/alerts/engine/fallback.ts';
import { firstOf } from '../../support/tier.ts';
import { Site } from '../features/alerts/site.ts';

const S = 1_000;
const [ONE, TWO] = ['gateway-1', 'gateway-2'];
const OPEN = { when: 'door > 0' };

describe('a waiting value', () => {
  let site: Site;

  beforeEach(async () => {
    site = await Site.start();
  });

  afterEach(async () => {
    await site.stop();
    expect(site.errors).toEqual([]);
  });

  const firing = async () => (await site.service.view()).active.map(({ device }) => device).sort();
  const saved = (name = ONE) => (site.disks.has(name) ? savedSchema.parse(JSON.parse(site.disks.get(name))) : {});

  async function add(rule = OPEN) {
    await site.add(rule);
    await site.pass(10 * S);
  }

  /** Nothing that the gateway does while it stops reaches the KV store or the disk. */
  async function crash(name = ONE) {
    site.cutOff.add(name);
    await site.kill(name);
    site.cutOff.delete(name);
  }

  async function stop(name = ONE) {
    await site.settle(site.serviceOf(name).engine.stop());
    await site.kill(name);
  }

  it.each([
    ['raises its alert', undefined, ['firing']],
    ['gives way to a reading from the downtime', 0, []],
  ])('%s after a crash', async (_, door, states) => {
    await add();
    site.send('shed', { door: 1 }, { ageMs: 800 * S });
    await site.pass(3 * S);
    await crash();
    site.boot(ONE);
    await site.pass(40 * S);
    if (door !== undefined) site.send('shed', { door }, { waitedMs: 30 * S });
    await site.pass(40 * S);
    expect(site.states).toEqual(states);
    expect(saved().waiting).toBeUndefined();
  });

  it('ends its alert after two crashes', async () => {
    await add();
    site.send('shed', { door: 1 });
    await site.pass(500 * S, S);
    site.send('shed', { door: 0 }, { ageMs: 400 * S });
    for (const _ of [1, 2]) {
      await site.pass(3 * S);
      await crash();
      site.boot(ONE);
    }
    await site.pass(70 * S);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('waits for a quorum after a restart, since another gateway may have a newer reading', async () => {
    await add();
    site.send('shed', { door: 1 }, { ageMs: 800 * S });
    await site.pass(3 * S);
    await crash();
    await site.kill(TWO);
    site.cutOff.add(ONE);
    site.boot(ONE);
    await site.pass(80 * S);
    site.send('shed', { battery: 90 });
    site.cutOff.clear();
    await site.pass(40 * S);
    expect(site.states).toEqual([]);
    await site.pass(40 * S);
    expect(site.states).toEqual(['firing']);
  });

  it.each([
    ['before it has read the rules', 2 * S],
    ['after it has given up waiting for them', 15 * S],
  ])('raises its alert if a joining gateway stops %s', async (_, afterMs) => {
    await site.kill(TWO);
    await add();
    site.cutOff.add(TWO);
    site.boot(TWO);
    await site.pass(afterMs);
    site.send('shed', { door: 1 }, { via: TWO });
    await stop(TWO);
    site.cutOff.clear();
    site.boot(TWO);
    await site.pass(70 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('does not replace the saved rules if the gateway stops before it has read them', async () => {
    await add();
    await stop(TWO);
    const { records } = saved(TWO);
    site.diskReadMs = S / 2;
    site.cutOff.add(TWO);
    site.boot(TWO);
    site.send('shed', { door: 1 }, { via: TWO });
    // An unsent event makes the stop wait, with its periodic tasks still running.
    site.serviceOf(TWO).engine.announce({});
    await stop(TWO);
    expect(saved(TWO)).toMatchObject({ records, waiting: [['shed', { metrics: { door: 1 } }]] });
  });

  describe.each([
    ['its shard moves', async () => site.latest.forget(new Set([2]))],
    ['its gateway restarts', () => stop().then(() => site.boot(ONE))],
  ])('that is very old when %s', (_, interrupt) => {
    it.each([
      ['raises its alert', undefined, ['firing']],
      ['gives way to the rest of the backlog', 0, []],
    ])('%s', async (_, door, states) => {
      await add();
      site.send('shed', { door: 1 }, { ageMs: 800 * S, shard: 2 });
      await interrupt();
      await site.pass(40 * S);
      if (door !== undefined) site.send('shed', { door }, { ageMs: 800 * S, shard: 2, via: TWO });
      await site.pass(120 * S);
      expect(site.states).toEqual(states);
    });

    it('waits while the same value fills a long backlog at the next owner', async () => {
      await add();
      for (let sent = 0; sent < 90; sent++) {
        site.send('shed', { door: 1 }, { ageMs: (3_000 - 30 * sent) * S, shard: 2, via: sent === 0 ? ONE : TWO });
        await site.pass(S);
        if (sent === 0) await interrupt();
      }
      site.send('shed', { door: 0 }, { shard: 2, via: TWO });
      await site.pass(90 * S);
      expect(site.states).toEqual([]);
    });

    it('raises its alert after ten minutes if its device never pauses', async () => {
      await add();
      site.send('shed', { door: 1 }, { ageMs: 800 * S, shard: 2 });
      await interrupt();
      for (let uptime = 0; uptime < 620; uptime += 2) {
        site.send('shed', { uptime }, { shard: 2, via: TWO });
        await site.pass(2 * S, S);
      }
      expect(site.states).toEqual(['firing']);
    });
  });

  it('is not postponed by those of other devices', async () => {
    await add();
    for (const device of ['shed', 'barn']) {
      site.send(device, { door: 1 }, { ageMs: 800 * S, shard: 2 });
      site.latest.forget(new Set([2]));
      await site.pass(45 * S);
    }
    expect(await firing()).toEqual(['shed']);
  });

  it('raises its alert if the only rule is removed and added again', async () => {
    await add();
    site.send('shed', { door: 1 }, { ageMs: 800 * S });
    await site.settle(site.service.remove('rule', 'ada'));
    await site.pass(3 * S);
    await add();
    await site.pass(60 * S);
    expect(site.states).toEqual(['firing']);
  });

  it('leaves the disk once a newer reading has replaced it, and has the live state save that reading', async () => {
    await add();
    site.send('shed', { door: 1 }, { ageMs: 800 * S });
    await site.pass(3 * S);
    expect(site.savedSoon.delete('shed')).toBe(true);
    site.send('shed', { door: 0 });
    expect([...site.savedSoon]).toEqual(['shed']);
    await site.pass(6 * S);
    expect(saved().waiting).toBeUndefined();
  });

  it('leaves the disk with its device', async () => {
    await add();
    site.send('shed', { door: 1 }, { ageMs: 800 * S });
    await site.pass(3 * S);
    expect(saved().waiting).toHaveLength(1);
    site.latest.drop('shed');
    await site.pass(6 * S);
    expect(saved().waiting).toBeUndefined();
  });

  it('is forgotten once the gateway has learned that the site has no rules', async () => {
    await site.kill(TWO);
    site.boot(TWO);
    site.send('shed', { door: 1 }, { via: TWO });
    const { waiting } = site.serviceOf(TWO).engine.watcher;
    expect(waiting.size).toBe(1);
    await site.pass(S);
    expect(waiting.size).toBe(0);
  });

  it.each([
    ['its shard has moved', () => site.latest.forget(new Set([2]))],
    ['its device was renamed', () => site.latest.drop('shed', 'barn')],
  ])('is saved once %s', async (_, interrupt) => {
    await add();
    site.send('shed', { door: 1 }, { ageMs: 800 * S, shard: 2 });
    interrupt();
    await site.pass(S);
    expect(saved().waiting).toHaveLength(1);
  });

  it.each([
    ['runs', async () => site.stepClock(-3_600 * S)],
    [
      'is down',
      async () => {
        await crash();
        await site.kill(TWO);
        site.stepClock(-3_600 * S);
        site.boot(ONE);
      },
    ],
  ])('raises and ends its alert if the clock steps back while the gateway %s', async (_, stepBack) => {
    await add({ ...OPEN, forMs: 10 * S });
    site.send('shed', { door: 1 }, { ageMs: 800 * S });
    await site.pass(3 * S);
    await stepBack();
    await site.pass(90 * S);
    expect(site.states).toEqual(['firing']);
    site.send('shed', { door: 0 });
    await site.pass(10 * S);
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('follows its device to a new name', async () => {
    await add();
    site.send('shed', { door: 1 }, { waitedMs: 90 * S });
    site.devices.set('barn', { ...site.devices.get('shed'), device: 'barn' });
    site.devices.delete('shed');
    site.latest.drop('shed', 'barn');
    await site.pass(70 * S);
    expect(await firing()).toEqual(['barn']);
  });

  it('notifies once if it is evaluated both at a stop and after the restart', async () => {
    await add();
    site.send('shed', { door: 1 }, { waitedMs: 90 * S });
    await stop();
    site.boot(ONE);
    await site.pass(90 * S);
    expect(site.states).toEqual(['firing']);
  });

  it.each([
    ['a stop', stop],
    ['a crash', crash],
  ])('does not end the alert of a sensor that fell silent after %s', async (_, end) => {
    await add({ when: 'temperature > 30' });
    for (let reading = 0; reading < 20; reading++) {
      site.send('shed', { temperature: 20 + reading / 10 });
      await site.pass(100 * S, S);
    }
    site.report = { currentShards: [] };
    await site.pass(2 * S);
    site.send('shed', { temperature: 40 }, { waitedMs: 70 * S });
    await site.pass(3 * S);
    await end();
    expect(saved().waiting).toHaveLength(1);
    site.report = {};
    await site.pass(3_600 * S, 5 * S);
    expect(site.sent.at(-1)).toMatchObject({ state: 'firing', isMissing: true });
    site.boot(ONE);
    await site.pass(200 * S);
    expect(site.sent.filter(({ isMissing }) => isMissing)).toMatchObject([{ state: 'firing' }]);
  });

  it('is not written to the disk if the site has no rules, if it is normal, or if its wait is short', async () => {
    site.send('shed', { door: 1 }, { waitedMs: 400 * S });
    await stop();
    expect(saved().waiting).toBeUndefined();
    site.boot(ONE);
    await add();
    site.send('barn', { door: -1 }, { ageMs: 400 * S });
    site.send('attic', { door: 1 }, { waitedMs: 90 * S });
    for (let step = 0; step < 10; step++) {
      await site.pass(S / 2);
      expect([saved(ONE).waiting, saved(TWO).waiting]).toEqual([undefined, undefined]);
    }
  });

  it.each(firstOf([1, 2, 3, 4]))('gives an alert for each device whose last value breaches, seed %i', async (seed) => {
    const random = seededRandom(`waiting-${seed}`);
    await site.kill(TWO);
    await add();
    const last = new Map<string, number>();
    for (let sent = 0; sent < 25; sent++) {
      const [device, door] = [`d-${sent < 15 ? sent : random.below(15)}`, random.below(2)];
      // A device's readings must stay in order, so only its first one is late.
      site.send(device, { door }, { ageMs: last.has(device) ? 0 : [0, 90 * S, 800 * S][random.below(3)], shard: 2 });
      last.set(device, door);
      // The file is saved at most every 5 s.
      await site.pass(8 * S);
      const event = random.below(4);
      if (event === 0) site.latest.forget(new Set([2]));
      else if (event < 3) await (event === 1 ? crash() : stop()).then(() => site.boot(ONE));
      await site.pass(random.below(3 * S));
    }
    await site.pass(90 * S);
    expect(await firing()).toEqual([...last].flatMap(([device, door]) => (door ? device : [])).sort());
  });
});
