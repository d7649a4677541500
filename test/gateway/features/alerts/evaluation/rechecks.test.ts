import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SHARD_COUNT } from '../../../../../core/protocol/index.ts';
import { seededRandom } from '../../../../../core/random/index.ts';
import { Site } from '../site.ts';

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
  // By default, only the first gateway reports that it has no backlog.
  site.report = { currentShards: [...Array(SHARD_COUNT).keys()] };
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
    expect(site.summaries).toEqual(['firing: shed: Door is 1, above 0']);
  });

  it('ends an alert that it did not know of', async () => {
    await site.add(OPEN);
    site.cutOff.add(TWO);
    await site.pass(15 * S);
    site.send('shed', { door: 1 }, { via: ONE });
    await site.pass(15 * S);
    site.send('shed', { door: 0 }, { via: TWO });
    site.send('shed', { uptime: 5 }, { via: TWO });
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
    expect(site.serviceOf(TWO).engine.watcher.isHolding).toBe(false);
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
    site.service.engine.watcher.forget(new Set([2]));
    await site.pass(S / 2);
    if (door !== undefined) site.send('shed', { door }, { shard: 2, via: TWO });
    await site.pass(10 * S);
    expect(site.states).toEqual(states);
  });

  it('raises its alert when the gateway stops', async () => {
    await site.kill(ONE);
    await site.pass(45 * S);
    expect(site.states).toEqual(['firing']);
  });
});
