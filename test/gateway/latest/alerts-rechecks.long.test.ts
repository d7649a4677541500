import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../core/base/random/index.ts';
import { Site } from '../features/alerts/site.ts';

const S = 1_000;
const [ONE, TWO] = ['gateway-1', 'gateway-2'];
const OPEN = { when: 'door > 0' };
let site: Site;

beforeEach(async () => {
  site = await Site.start();
});

afterEach(async () => {
  await site.stop();
  expect(site.errors).toEqual([]);
});

const firing = async () => (await site.service.view()).active.map(({ device }) => device).sort();

async function reconnect() {
  site.cutOff.clear();
  await site.pass(15 * S);
}

describe('a gateway that is cut off from the KV store', () => {
  it.each([
    ['before it gives up waiting for the rules', 2 * S],
    ['after it has given up', 15 * S],
  ])('raises an alert once it has joined, for a reading that came %s', async (_, afterMs) => {
    await site.kill(TWO);
    await site.add(OPEN);
    site.cutOff.add(TWO);
    site.boot(TWO);
    await site.pass(afterMs);
    site.send('shed', { door: 1 }, { via: TWO });
    await site.pass(15 * S);
    expect(site.serviceOf(TWO).engine.isAlone).toBe(true);
    await reconnect();
    // This gateway never reports that it has read the brokers' backlog, so an early reading is held for the full minute.
    await site.pass(35 * S);
    expect(site.summaries).toEqual(['firing: shed: Door is 1, above 0']);
  });

  it('raises an alert for a reading from its first seconds, however long it takes to join', async () => {
    await site.kill(TWO);
    await site.add(OPEN);
    site.cutOff.add(TWO);
    site.boot(TWO);
    await site.pass(2 * S);
    site.send('shed', { door: 1 }, { via: TWO });
    await site.pass(90 * S);
    await reconnect();
    expect(site.states).toEqual(['firing']);
  });

  it('does not raise an alert with the last value of a metric that has stopped since', async () => {
    await site.kill(TWO);
    site.cutOff.add(TWO);
    site.boot(TWO);
    for (let minute = 0; minute < 30; minute++) {
      await site.pass(60 * S, S);
      site.send('shed', { humidity: minute, ...(minute < 10 && { temperature: 40 + minute }) }, { via: TWO });
    }
    // By now the device's values are too old for the check that a new rule makes.
    await site.pass(310 * S, S);
    await site.add({ when: 'temperature > 30' });
    await reconnect();
    expect(site.sent.filter(({ isMissing }) => !isMissing)).toEqual([]);
  });

  it.each([null, -127, 'err'])('reports a probe that sent %s while it joined', async (temperature) => {
    await site.kill(TWO);
    await site.add({ when: 'temperature > 30' });
    site.send('shed', { temperature: 20 });
    site.cutOff.add(TWO);
    site.boot(TWO);
    await site.pass(15 * S);
    site.send('shed', { temperature }, { via: TWO });
    await reconnect();
    await site.pass(30 * S);
    expect(site.sent).toMatchObject([{ state: 'firing', isMissing: true }]);
  });

  it.each([
    [1, 0, []],
    [0, 1, ['firing']],
  ])('does not take %i, which an earlier rule read, for the new value %i', async (before, door, states) => {
    await site.add({ name: 'old', when: 'door > 5' });
    await site.pass(3 * S);
    site.send('shed', { door: before }, { via: TWO });
    await site.settle(site.service.remove('old', 'ada'));
    await site.pass(30 * S);
    site.cutOff.add(TWO);
    site.serviceOf(TWO).engine.keepRunning(() => true);
    await site.pass(15 * S);
    site.send('shed', { door }, { via: TWO });
    // By now the value is too old for the check that a new rule makes.
    await site.pass(400 * S, S);
    await site.add(OPEN);
    await reconnect();
    expect(site.states).toEqual(states);
  });

  it.each([
    ['before it noticed', 0],
    ['after it noticed', 15 * S],
  ])('ends an alert that it did not know of, for a reading that came %s', async (_, afterMs) => {
    await site.add(OPEN);
    await site.pass(3 * S);
    site.cutOff.add(TWO);
    await site.pass(afterMs);
    site.send('shed', { door: 1 }, { via: ONE });
    await site.pass(3 * S);
    site.send('shed', { door: 0 }, { via: TWO });
    site.send('shed', { uptime: 5 }, { via: TWO });
    await site.pass(15 * S);
    await reconnect();
    expect(site.states).toEqual(['firing', 'resolved']);
  });

  it('does not end an alert with a value that another gateway has seen replaced', async () => {
    await site.add(OPEN);
    site.cutOff.add(TWO);
    await site.pass(15 * S);
    for (const [door, via] of [
      [1, ONE],
      [0, TWO],
      [1, ONE],
    ]) {
      site.send('shed', { door }, { via });
      await site.pass(5 * S);
    }
    await reconnect();
    expect(site.states).toEqual(['firing']);
  });

  it.each([40, null])(
    'does not end the alert of %s with an outdated reading that arrived last',
    async (temperature) => {
      await site.add({ when: 'temperature > 30' });
      for (const value of [20, temperature, temperature]) {
        await site.pass(25 * S);
        site.send('shed', { temperature: value }, { via: TWO });
      }
      site.send('shed', { temperature: 20 }, { via: TWO, ageMs: 20 * S });
      site.cutOff.add(TWO);
      await site.pass(15 * S);
      await reconnect();
      expect(site.states).toEqual(['firing']);
    },
  );

  it('does not evaluate a value from long before the rule was added', async () => {
    site.send('shed', { door: 1 }, { via: TWO });
    await site.pass(400 * S, S);
    await site.add(OPEN);
    await site.pass(3 * S);
    site.send('shed', { uptime: 5 }, { via: TWO });
    site.cutOff.add(TWO);
    await site.pass(15 * S);
    await reconnect();
    expect(site.states).toEqual([]);
  });

  it('does not notify again of what it has evaluated', async () => {
    await site.add(OPEN);
    site.isPartitioned = true;
    site.cutOff.add(TWO);
    await site.pass(15 * S);
    site.send('shed', { door: 1 }, { via: TWO });
    await site.pass(15 * S);
    site.isPartitioned = false;
    await reconnect();
    expect(site.states).toEqual(['firing']);
    expect(site.serviceOf(TWO).engine.watcher.waiting.size).toBe(0);
  });

  it.each([1, 2, 3, 4])('ends up with an alert for each device whose last value breaches, seed %i', async (seed) => {
    const random = seededRandom(`rechecks-${seed}`);
    site.cutOff.add(TWO);
    await site.kill(TWO);
    site.boot(TWO);
    await site.add(OPEN);
    const last = new Map<string, number>();
    for (let sent = 0; sent < 30; sent++) {
      const [device, door] = [`d-${random.below(8)}`, random.below(2)];
      // Each device moves to the second gateway for good.
      site.send(device, { door }, { via: last.has(device) || random.below(2) ? TWO : ONE });
      last.set(device, door);
      await site.pass(1 + random.below(2 * S));
    }
    await reconnect();
    expect(await firing()).toEqual([...last].flatMap(([device, door]) => (door ? device : [])).sort());
  });
});

describe('a late reading that waits for a newer one', () => {
  beforeEach(async () => {
    await site.add(OPEN);
    await site.pass(2 * S);
    site.send('shed', { door: 1 }, { waitedMs: 90 * S, shard: 2 });
  });

  it.each([
    ['raises its alert', undefined, ['firing']],
    ['gives way to the new owner’s reading', 0, []],
  ])('%s when its shard moves', async (_, door, states) => {
    site.latest.forget(new Set([2]));
    await site.pass(S / 2);
    if (door !== undefined) site.send('shed', { door }, { shard: 2, via: TWO });
    await site.pass(10 * S);
    expect(site.states).toEqual(states);
  });

  it('is forgotten when its name passes to another sensor', async () => {
    site.latest.forget(new Set([2]));
    site.latest.drop('shed');
    await site.pass(10 * S);
    expect(site.states).toEqual([]);
  });

  it('does not outlast a later reading at the new owner, although its gateway has no shard left', async () => {
    site.report = { currentShards: [] };
    await site.pass(S);
    site.latest.forget(new Set([2]));
    await site.pass(10 * S);
    site.send('shed', { door: 0 }, { shard: 2, via: TWO });
    await site.pass(120 * S);
    expect(await firing()).toEqual([]);
  });

  it.each([false, true])('raises its alert when the gateway stops (shard moved: %s)', async (hasMoved) => {
    site.send('barn', { door: 1 }, { ageMs: 200 * S, shard: 2 });
    if (hasMoved) site.latest.forget(new Set([2]));
    await site.kill(ONE);
    await site.pass(45 * S);
    expect(await firing()).toEqual(['barn', 'shed']);
  });
});

it('keeps the alert of one probe when a late reading of another loses its shard', async () => {
  await site.add({ when: 'any temperature > 8 and door > 0' });
  site.devices.set('fridge', { site: 'home', device: 'fridge', metrics: {}, units: { t1: 'Cel', t2: 'Cel' } });
  site.send('fridge', { t1: 12, t2: 4, door: 1 }, { shard: 2 });
  await site.pass(100 * S);
  site.send('fridge', { t2: 4.5 }, { waitedMs: 70 * S, shard: 2 });
  site.latest.forget(new Set([2]));
  await site.pass(20 * S);
  expect(site.states).toEqual(['firing']);
});

it('reads a battery in bars as such after its shard has moved', async () => {
  await site.add({ when: 'any battery < 20' });
  site.send('shed', { battery: 4, battery_low: false }, { waitedMs: 90 * S, shard: 2 });
  site.latest.forget(new Set([2]));
  await site.pass(20 * S);
  expect(site.states).toEqual([]);
});

it('does not take a stop in the middle of a device’s backlog for a lasting breach', async () => {
  await site.add({ ...OPEN, forMs: 30 * S });
  site.send('shed', { door: 1 }, { ageMs: 800 * S });
  await site.kill(ONE);
  site.send('shed', { door: 0 }, { ageMs: 796 * S });
  await site.pass(120 * S);
  expect(site.states).toEqual([]);
});

it('keeps no outdated value for when a shard returns', async () => {
  await site.add({ when: 'door > 0 and wind > 10' });
  site.send('shed', { door: 1, wind: 0 }, { waitedMs: 90 * S, shard: 2 });
  site.latest.forget(new Set([2]));
  await site.pass(10 * S);
  site.send('shed', { door: 0 }, { shard: 2, via: TWO });
  await site.pass(10 * S);
  site.send('shed', { wind: 20 }, { shard: 2, via: ONE });
  await site.pass(10 * S);
  expect(site.states).toEqual([]);
});

it('raises the alert of a quiet device whose gateway crashed before it could report the breach', async () => {
  await site.add(OPEN);
  await site.pass(3 * S);
  site.cutOff.add(ONE);
  site.send('shed', { door: 1 });
  await site.kill(ONE);
  await site.pass(70 * S);
  expect(site.states).toEqual(['firing']);
});

describe.each([
  ['all devices', {}],
  ['the device by name', { device: 'shed' }],
])('a reading that arrives before a rule on %s has followed a rename', (_, selection) => {
  it.each([
    ['former', 'shed'],
    ['new', 'barn'],
  ])('counts under the new name if it has the %s one', async (_, name) => {
    await site.add({ ...OPEN, ...selection });
    site.send('shed', { door: 0 });
    await site.pass(3 * S);
    if (name === 'shed') site.send('shed', { door: 1 });
    site.devices.set('barn', { ...site.devices.get('shed'), device: 'barn', metrics: { door: 0 } });
    site.devices.delete('shed');
    site.latest.drop('shed', 'barn');
    if (name === 'barn') site.send('barn', { door: 1 });
    await site.moveDevice('shed', 'barn');
    await site.pass(40 * S);
    expect(await firing()).toEqual(['barn']);
  });
});

it('raises no alert from the stored value of a probe that stopped long ago, after a takeover', async () => {
  for (let round = 0; round < 30; round++) {
    site.send('shed', round < 10 ? { temperature: 12, humidity: 40 } : { humidity: 40 });
    await site.pass(300 * S, 10 * S);
  }
  site.send('shed', { humidity: 40 });
  await site.pass(301 * S, 10 * S);
  await site.add({ when: 'temperature > 8' });
  site.send('shed', { humidity: 40 });
  await site.kill(ONE);
  await site.pass(90 * S);
  expect(site.sent.filter(({ isMissing }) => !isMissing)).toEqual([]);
});
