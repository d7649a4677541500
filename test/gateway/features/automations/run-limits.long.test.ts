import { afterEach, describe, expect, test } from 'vitest';
import { waitForTimeMs } from '../../../../gateway/features/automations/power-cut.ts';
import { Site } from './site.ts';

const A = 'gateway-1';
let site: Site;
const start = async (nodes = 1) => {
  site = await Site.start(nodes);
  site.update('plug', { meta: { software: '14.2.0(tasmota)' } });
};
const byHand = (request: object) => site.settle(site.service.switch('plug', { state: 'on', ...request }, 'ada'));
afterEach(() => site?.stop());

describe('the default timer', () => {
  test.each([[{ deviceTimerMs: 0 }], [{ safe: 'on' }]])('is not armed with %j, even by hand', async (rule) => {
    await start();
    expect((await site.add({ ...rule, maxRunMs: 60_000 })).offAfterMs).toBeUndefined();
    await site.hold(35, 2_000);
    await byHand({ forMs: 40_000 });
    expect([site.isOn, site.countdown]).toEqual([true, undefined]);
  });

  test('does not replace the safe state at a stop', async () => {
    await start();
    await site.add();
    await site.hold(35, 2_000);
    await site.shutDown(A);
    expect(site.toggles).toEqual([true, false]);
  });

  test('bridges runs that follow each other, and ends with the last', async () => {
    await start();
    await site.add({ when: undefined, devices: [], cron: '* * * * *', durationMs: 60_000 });
    await site.pass(130_000);
    expect(site.toggles).toEqual([true]);
    site.kill(A);
    await site.pass(32_000);
    expect(site.isOn).toBe(false);
  });

  test('ends with a daily window', async () => {
    await start();
    await site.add({ when: undefined, devices: [], between: ['13:00-13:02'] });
    await site.pass(1_000);
    site.kill(A);
    await site.pass(95_000);
    expect(site.isOn).toBe(true);
    await site.pass(6_000);
    expect(site.isOn).toBe(false);
  });

  test('follows the update and the rollback of a shim', async () => {
    await start();
    const run = async (hasLeases?: true) => {
      site.update('shed', { meta: { outputs: ['pump'], hasLeases } });
      await site.add({ switch: 'shed', replace: true });
      await site.hold(35, 2_000);
      const wasOn = site.pump.isOn;
      site.kill(A);
      await site.pass(301_000);
      site.boot(A);
      return [wasOn, site.pump.isOn];
    };
    expect([await run(true), await run()]).toEqual([
      [true, false],
      [true, true],
    ]);
  });
});

describe('the maximum run time', () => {
  test('counts the run so far towards a manual on', async () => {
    await start();
    await site.add({ maxRunMs: 30_000, deviceTimerMs: 0 });
    await site.hold(35, 20_000);
    await byHand({});
    await site.hold(35, 12_000);
    expect([site.toggles, site.service.view().automations[0]?.reasonFact.kind]).toEqual([[true, false], 'maxRun']);
  });

  test('limits a manual on during a pause', async () => {
    await start();
    await site.add({ maxRunMs: 30_000, deviceTimerMs: 0, isPaused: true });
    await byHand({});
    await site.pass(31_000);
    expect(site.toggles).toEqual([true, false]);
  });
});

test('a run does not start just past the limit of its condition', async () => {
  await start();
  await site.add({ when: 'temperature <= 20', cron: '1 * * * *', durationMs: 60_000 });
  await site.hold(19, 5_000);
  await site.hold(20.1, 60_000);
  expect(site.toggles).toEqual([]);
});

describe('after a power cut', () => {
  const saved = { boot: 'a', wallMs: 1e12 };
  const machine = { boot: 'b', uptimeMs: 90_000, wallMs: 1e12 + 100_000, hasTimeDaemon: false };

  test.each([
    ['resumes from the cut', {}, {}, Infinity],
    ['resumes from an hour before', {}, { wallMs: 1e12 - 3_600_000 }, Infinity],
    ['has counted the cut', {}, { wallMs: 1e12 + 600_000 }, 0],
    ['is that of the same boot', {}, { boot: 'a' }, 0],
    ['is that of a long-running machine', {}, { uptimeMs: 1e9, wallMs: 1e12 + 3_600_000 }, 0],
    ['was doubted before a restart', { isTimeDoubted: true }, { boot: 'a' }, Infinity],
    ['resumes from a clean stop, in a container', { isStopped: true }, {}, 0],
    ['resumes from a clean stop, beside timesyncd', { isStopped: true }, { hasTimeDaemon: true }, 210_000],
    [
      'resumes from a reboot that NTP has not followed',
      { isStopped: true },
      { hasTimeDaemon: true, uptimeMs: 400_000 },
      0,
    ],
  ])('a clock that %s', (_, last, now, waitMs) => {
    expect(waitForTimeMs({ ...saved, ...last }, { ...machine, ...now })).toBe(waitMs);
  });

  test('neither a run nor a manual on resumes once the clock is corrected', async () => {
    await start();
    await site.add({ when: undefined, devices: [], cron: '0 13 * * *', durationMs: 600_000 });
    await byHand({ forMs: 600_000 });
    site.kill(A);
    site.reboot(false);
    site.boot(A, { isTimeDoubted: true });
    await site.pass(10_000);
    site.stepClock(3 * 3_600_000);
    site.nodes.get(A)?.engine.trustTime();
    await site.pass(10_000);
    expect([site.toggles, site.service.problems()]).toEqual([[true, false], []]);
  });

  test('a node that kept running vouches for the time', async () => {
    await start(2);
    await site.add({ between: ['12:00-14:00'] });
    site.kill(A);
    site.boot(A, { isTimeDoubted: true });
    await site.pass(2_000);
    expect(site.nodes.get(A)?.engine.now().isTimeKnown).toBe(true);
  });
});
