import { afterEach, describe, expect, test } from 'vitest';
import { delay } from '../../../../core/base/time/index.ts';
import { Site } from './site.ts';

const [A, B] = ['gateway-1', 'gateway-2'];
const [OPEN, CLOSE] = ['publish valve open', 'publish valve close'];
let site: Site;
const start = async (nodes = 1) => {
  site = await Site.start(nodes);
  await site.add({ onEnter: [OPEN], onLeave: [CLOSE] });
  await site.hold(20, 2_000);
};
const codes = () => site.service.problems().map(({ code }) => code);
const crash = (name: string) => {
  site.kill(name);
  site.boot(name);
};
afterEach(() => site.stop());

describe('a crash after an enter action', () => {
  test.each([
    ['does not repeat it if the state was saved', 'works', [OPEN]],
    ['repeats it if the state could not be saved', 'full', [OPEN, OPEN]],
  ] as const)('%s', async (_, disk, actions) => {
    await start();
    site.disk = disk;
    await site.hold(35, 2_000);
    crash(A);
    await site.hold(35, 20_000);
    expect([site.actions, site.toggles]).toEqual([actions, [true]]);
  });

  test('does not repeat it without a quorum, which a save does not need', async () => {
    await start();
    site.hasQuorum = () => false;
    await site.hold(35, 2_000);
    crash(A);
    await site.hold(35, 20_000);
    expect([site.actions, site.isOn]).toEqual([[OPEN], true]);
  });

  test('does not repeat it if a peer takes over, although no disk works', async () => {
    await start(2);
    site.disk = 'full';
    await site.hold(35, 2_000);
    site.kill(A);
    await site.hold(35, 20_000);
    expect([site.actors, site.actions]).toEqual([[B], [OPEN]]);
  });

  test('does not repeat it if the disk recovered a few seconds earlier', async () => {
    await start();
    site.disk = 'full';
    await site.hold(35, 2_000);
    site.disk = 'works';
    await site.hold(35, 6_000);
    crash(A);
    await site.hold(35, 20_000);
    expect(site.actions).toEqual([OPEN]);
  });

  test('that was not saved misses the leave action if the condition has ended, but turns the switch off', async () => {
    await start();
    site.disk = 'full';
    await site.hold(35, 2_000);
    crash(A);
    await site.hold(20, 20_000);
    expect([site.actions, site.toggles]).toEqual([[OPEN], [true, false]]);
  });
});

describe.each(['full', 'hangs'] as const)('with a disk that is failing (%s)', (disk) => {
  test('a lost sensor leads to the safe state and the leave action', async () => {
    await start();
    await site.hold(35, 2_000);
    site.disk = disk;
    site.sendUnavailable('greenhouse', 'temperature');
    await site.pass(250);
    expect(site.isOn).toBe(false);
    await site.pass(2_500);
    expect(site.actions).toEqual([OPEN, CLOSE]);
  });

  test('a stopping gateway sends the safe state and the leave action', async () => {
    await start();
    await site.hold(35, 2_000);
    site.disk = disk;
    void site.nodes.get(A)?.engine.stop();
    await site.pass(3_000);
    expect([site.isOn, site.actions]).toEqual([false, [OPEN, CLOSE]]);
  });

  test('a switch can be turned off by hand', async () => {
    await start();
    await site.hold(35, 2_000);
    site.disk = disk;
    const switched = site.service.switch('plug', { state: 'off' }, 'ada');
    const view = await site.settle(Promise.race([switched, delay(site.clock, 5_000)]));
    expect(view).toMatchObject({ reported: 'off', problem: undefined });
  });

  test('status has a problem until a save succeeds, also after the last automation is removed', async () => {
    await start();
    site.disk = disk;
    await site.hold(35, 12_000);
    expect(codes()).toEqual(['AUTOMATION_UNSAVED']);
    await site.settle(site.service.remove('fan', 'ada'));
    await site.pass(20_000);
    expect(codes()).toEqual(['AUTOMATION_UNSAVED']);
    site.disk = 'works';
    await site.pass(6_000);
    expect(codes()).toEqual([]);
  });
});
