import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { SHARD_COUNT } from '../../../../core/protocol/index.ts';
import { Site } from './site.ts';

const [A, B] = ['gateway-1', 'gateway-2'];
let site: Site;

beforeEach(async () => {
  site = await Site.start(2);
  site.kill(B);
});

afterEach(() => site.stop());

function join() {
  site.hasQuorum = (name) => name === A;
  site.boot(B);
}

async function readRules() {
  site.hasQuorum = () => true;
  while (!site.nodes.get(B).engine.hasReadRules) await site.pass(250);
  await site.pass(2_000);
}

describe.each([
  ['its shard stays', false],
  ['its shard moves on', true],
])('a reading at a gateway that has not read the rules yet, when %s', (_, moves) => {
  test.each([
    ['level > 50', 80, 20],
    ['level == true', true, false],
    ['level == low', 'low', 'full'],
  ])('turns the switch of "%s" off once it has', async (when, on, off) => {
    site.describe('tank', { level: off });
    await site.add({ when, devices: ['tank'] });
    await site.pass(5_000);
    site.send('tank', { level: on });
    await site.pass(1_000);
    join();
    await site.pass(1_000);
    site.send('tank', { level: off });
    if (moves) site.nodes.get(B).registry.remove('home', 'tank');
    await site.pass(1_000);
    expect(site.toggles).toEqual([true]);
    await readRules();
    expect(site.toggles).toEqual([true, false]);
  });
});

test('ignores a value that the shard’s next owner has seen replaced', async () => {
  join();
  site.send('tank', { level: true });
  site.nodes.get(B).registry.remove('home', 'tank');
  await site.pass(1_000);
  site.update('tank', { metrics: { level: false }, lastSeenMs: site.clock.wallMs() });
  await site.add({ when: 'level == true', devices: ['tank'] });
  await readRules();
  expect(site.toggles).toEqual([]);
});

test('keeps a reading for a rule on a location until the locations are loaded', async () => {
  site.describe('bed-1', { action: 'double' });
  await site.add({ when: 'action == single', devices: [], locations: ['Tunnel'] });
  site.labels.isLoaded = false;
  join();
  await readRules();
  site.send('bed-1', { action: 'single' });
  await site.pass(2_000);
  expect(site.toggles).toEqual([]);
  site.labels.isLoaded = true;
  await site.pass(1_000);
  expect(site.toggles).toEqual([true]);
});

describe('a button press', () => {
  const BUTTON = { when: 'action == single', devices: ['button'] };

  test('is ignored if the gateway reads the rules much later', async () => {
    site.describe('button', { action: 'double' });
    await site.add(BUTTON);
    join();
    site.send('button', { action: 'single' });
    await site.pass(35_000);
    await readRules();
    expect(site.toggles).toEqual([]);
  });

  test('does not trigger a rule that is added after it', async () => {
    join();
    site.send('button', { action: 'single' });
    await readRules();
    await site.add(BUTTON);
    await site.pass(5_000);
    expect(site.toggles).toEqual([]);
  });
});

describe('a reading that is held as part of a backlog', () => {
  beforeEach(async () => {
    await site.add({ when: 'level > 50', devices: ['tank*'] });
    await site.pass(5_000);
    site.send('tank', { level: 80 }, { ageMs: 10_000 });
  });

  const loseShards = () => site.nodes.get(A).latest.forget(new Set(Array(SHARD_COUNT).keys()));

  test('switches after its shard has moved', async () => {
    loseShards();
    await site.pass(3_000);
    expect(site.toggles).toEqual([true]);
  });

  test('does not switch once the shard’s next owner has a later reading', async () => {
    loseShards();
    await site.pass(500);
    site.update('tank', { metrics: { level: 20 }, lastSeenMs: site.clock.wallMs() });
    await site.pass(3_000);
    expect(site.toggles).toEqual([]);
  });

  test('does not switch once its device is removed', async () => {
    site.nodes.get(A).latest.onEdit({ kind: 'remove', site: 'home', device: 'tank' });
    await site.pass(3_000);
    expect(site.toggles).toEqual([]);
  });

  test('counts for its device’s new name', async () => {
    site.update('tank-2', site.devices.get('tank'));
    site.devices.delete('tank');
    site.nodes.get(A).latest.drop('tank', 'tank-2');
    await site.pass(3_000);
    const { inputs } = site.nodes.get(A).engine.table;
    expect([inputs.get('tank', 'level'), inputs.get('tank-2', 'level')?.value]).toEqual([undefined, 80]);
  });
});

test.each(['tank', 'butt'])(
  'uses a reading as %s while its gateway and its rule differ about a rename',
  async (name) => {
    await site.add({ when: 'level > 50', devices: ['tank'] });
    site.send('tank', { level: 20 });
    await site.pass(5_000);
    site.update('butt', site.devices.get('tank'));
    if (name === 'butt') site.send(name, { level: 80 });
    await site.moveDevice('tank', 'butt');
    await site.pass(1_000);
    if (name === 'tank') site.send(name, { level: 80 });
    await site.pass(500);
    site.devices.delete('tank');
    site.nodes.get(A).latest.drop('tank', 'butt');
    await site.pass(1_000);
    expect(site.toggles).toEqual([true]);
  },
);

describe('a value that only a crashed gateway had received', () => {
  beforeEach(async () => {
    site.boot(B);
    site.describe('tank', { level: 20 });
    await site.add({ when: 'level > 50', devices: ['tank'], staleMs: 120_000 });
    await site.pass(5_000);
    site.send('tank', { level: 20 });
    await site.pass(40_000);
    site.send('tank', { level: 80 }, { waitedMs: 10_000 });
    site.kill(B);
    await site.pass(5_000);
    expect(site.toggles).toEqual([]);
  });

  test('is taken from the live state, and goes stale with the value that it replaces', async () => {
    await site.pass(30_000);
    expect(site.toggles).toEqual([true]);
    await site.pass(50_000);
    expect(site.toggles).toEqual([true, false]);
  });

  test('is not trusted if the device has since reported other metrics', async () => {
    site.send('tank', { battery: 90 });
    await site.pass(60_000);
    expect(site.toggles).toEqual([]);
  });

  test('does not replace a later reading that the live state lacks', async () => {
    site.send('tank', { level: 30 });
    site.update('tank', { metrics: { level: 80 }, lastSeenMs: site.clock.wallMs() - 15_000 });
    await site.pass(60_000);
    expect(site.toggles).toEqual([]);
  });
});

test('an old reading stays ignored when a gateway goes offline later', async () => {
  site.boot(B);
  site.describe('tank', { level: 20 });
  await site.add({ when: 'level > 50', devices: ['tank'] });
  await site.pass(5_000);
  site.send('tank', { level: 20 });
  await site.pass(50_000);
  site.send('tank', { level: 80 }, { ageMs: 40_000 });
  await site.pass(20_000);
  site.kill(B);
  await site.pass(40_000);
  expect(site.toggles).toEqual([]);
});

test('switches without a delay, on the inputs of one batch together', async () => {
  site.describe('a', { level: 0 });
  site.describe('b', { level: 0 });
  await site.add({ when: 'level > 50', devices: ['a', 'b'] });
  await site.pass(5_000);
  const toggles = async (levels) => {
    for (const [device, level] of Object.entries(levels)) site.send(device, { level });
    await site.pass(1);
    return [...site.toggles];
  };
  expect(await toggles({ a: 80, b: 0 })).toEqual([true]);
  expect(await toggles({ a: 0, b: 80 })).toEqual([true]);
  expect(await toggles({ b: 0 })).toEqual([true, false]);
});
