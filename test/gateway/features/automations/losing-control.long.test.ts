import { afterEach, describe, expect, test } from 'vitest';
import { addedText, changedText, listText } from '../../../../cli/commands/automation/text.ts';
import type { SwitchRequest } from '../../../../core/protocol/automations/automations.ts';
import { deviceMetaSchema } from '../../../../core/protocol/index.ts';
import { LOOP } from '../../../../gateway/features/automations/core/controller.ts';
import { Site } from './site.ts';

const [A, B] = ['gateway-1', 'gateway-2'];
let site: Site;
const running = async (rule: Parameters<Site['add']>[0], nodes = 1) => {
  site = await Site.start(nodes);
  const added = await site.add(rule);
  await site.hold(35, 2_000);
  return added;
};
const byHand = (request: SwitchRequest) => site.settle(site.service.switch('plug', request, 'ada'));
afterEach(() => site.stop());

describe('timed runs with a condition and a safe state of on', () => {
  const WATERING = { safe: 'on', cron: '* * * * *', durationMs: 60_000 } as const;

  test.each([
    ['a pause', () => site.settle(site.service.setPaused('fan', true, 'ada'))],
    ['a removal', () => site.settle(site.service.remove('fan', 'ada'))],
    ['a clean stop', () => site.shutDown(A)],
  ])('run without a reading, but end at %s', async (_, end) => {
    site = await Site.start(1);
    await site.add(WATERING);
    await site.pass(2_000);
    expect(site.isOn).toBe(true);
    await end();
    expect(site.toggles).toEqual([true, false]);
  });

  test('say, while paused, that a timed override ends in off', async () => {
    await running(WATERING);
    expect(site.service.outputs('plug')[0]?.pausedState).toBeUndefined();
    await site.settle(site.service.setPaused('fan', true, 'ada'));
    expect(await byHand({ state: 'on', forMs: 10_000 })).toMatchObject({ pausedState: 'off' });
    await site.pass(12_000);
    expect(site.toggles).toEqual([true, false, true, false]);
  });
});

describe('a clean stop', () => {
  test('of the last node sends the safe state despite the minimum on time, and retries it', async () => {
    await running({ minOnMs: 600_000, onLeave: ['publish a/b bye'] });
    let losses = 1;
    site.isLost = () => losses-- > 0;
    await site.shutDown(A);
    expect([site.isOn, site.actions]).toEqual([false, ['publish a/b bye']]);
    site.boot(A);
    await site.hold(35, 2_000);
    expect(site.toggles).toEqual([true, false, true]);
  });

  test('does not repeat an action that it cannot undo', async () => {
    await running({ switch: undefined, onEnter: ['publish feeder/dose 1'] });
    await site.shutDown(A);
    site.boot(A);
    await site.hold(35, 8_000);
    expect(site.actions).toEqual(['publish feeder/dose 1']);
  });

  test('just after a start leaves the switch to the node that acts', async () => {
    await running({}, 2);
    const idle = site.actors[0] === A ? B : A;
    site.kill(idle);
    site.boot(idle);
    await site.shutDown(idle);
    expect(site.toggles).toEqual([true]);
  });

  test('sends a safe state of on', async () => {
    await running({ safe: 'on' });
    await site.hold(20);
    await site.shutDown(A);
    expect(site.toggles).toEqual([true, false, true]);
  });

  test.each([
    [A, B],
    [B, A],
  ])('of %s leaves the switch to %s', async (first, second) => {
    await running({}, 2);
    await site.shutDown(first);
    await site.hold(35, 2_000);
    expect([site.toggles, site.actors]).toEqual([[true], [second]]);
    await site.shutDown(second);
    expect(site.isOn).toBe(false);
  });

  test('of all nodes at once sends the safe state once', async () => {
    await running({ onLeave: ['publish a/b bye'] }, 2);
    await site.shutDown(A, B);
    expect([site.toggles, site.actions]).toEqual([[true, false], ['publish a/b bye']]);
  });

  test.each([
    [A, B],
    [B, A],
  ])('does not rely on %s, which has just died', async (dead, last) => {
    await running({}, 2);
    site.kill(dead);
    await site.shutDown(last);
    expect(site.isOn).toBe(false);
  });

  test.each([
    [20, 0],
    [400, 400],
  ])('does not rely on a dead peer whose last heartbeat arrives %i ms late', async (lateMs, measuredMs) => {
    await running({}, 2);
    const { onFrame } = site.nodes.get(A);
    const beat = { nowMs: 0, isReady: true, isActing: false, wallMs: site.clock.wallMs() + lateMs - measuredMs };
    site.kill(B);
    site.clock.setTimer(lateMs, () => onFrame(B, Buffer.from(JSON.stringify(beat))));
    await site.shutDown(A);
    expect(site.isOn).toBe(false);
  });

  test.each([
    [A, B],
    [B, A],
  ])('of %s in a partition leaves the switch to %s once they meet', async (stopping, other) => {
    await running({}, 2);
    site.partition = { sensor: other, plug: other };
    await site.hold(35, 5_000);
    const stopped = site.nodes.get(stopping)?.engine.stop();
    await site.pass(250);
    site.partition = undefined;
    await site.hold(35, 5_000);
    await stopped;
    expect([site.toggles, site.actors, site.nodes.get(other)?.service.problems()]).toEqual([[true], [other], []]);
  });

  test('of both sides of a partition leaves one gateway acting once they meet', async () => {
    await running({}, 2);
    site.partition = { sensor: A, plug: A };
    await site.hold(35, 5_000);
    site.isLost = () => true;
    const stopped = Promise.all([...site.nodes.values()].map(({ engine }) => engine.stop()));
    await site.pass(250);
    site.partition = undefined;
    await site.pass(1_000);
    expect(site.actors).toEqual([A]);
    site.isLost = () => false;
    await site.settle(stopped);
    expect(site.toggles).toEqual([true, false]);
  });

  test('does not restart the maximum run time, whose end is a problem', async () => {
    await running({ maxRunMs: 60_000 });
    await site.hold(35, 38_000);
    await site.shutDown(A);
    await site.pass(10_000);
    site.boot(A);
    await site.hold(35, 18_000);
    expect([site.isOn, site.service.problems()]).toEqual([true, []]);
    await site.hold(35, 5_000);
    expect([site.isOn, site.service.problems()[0]?.reason]).toEqual([
      false,
      expect.stringMatching(/fan is locked out/),
    ]);
  });

  test.each([
    ['on', 'off'],
    ['off', 'on'],
  ] as const)('leaves a manual %s off, with the safe state %s', async (state, safe) => {
    await running({ safe });
    await byHand({ state });
    await site.shutDown(A);
    expect(site.isOn).toBe(false);
  });
});

describe("the device's timer", () => {
  test('is offered, and its absence is listed', async () => {
    expect(addedText(await running({}))).toContain('--device-timer 5m');
    expect(listText(site.service.view())).toContain('no timer');
  });

  test.each(['kill', 'shutDown'] as const)('stays armed, and ends the run after a %s', async (end) => {
    await running({ deviceTimerMs: 20_000 });
    expect(listText(site.service.view())).toContain('off after 20s');
    await site.hold(35, 100_000);
    await site[end](A);
    expect(site.toggles).toEqual([true]);
    await site.pass(20_000);
    expect(site.isOn).toBe(false);
  });

  test.each([{ maxRunMs: 30_000 }, { minOffMs: 1_000 }, { between: ['12:00-14:00'] }, {}])(
    'does not outlast a stop with %j, or else an override',
    async (limit) => {
      await running({ deviceTimerMs: 300_000, ...limit });
      if (Object.keys(limit).length === 0) await byHand({ state: 'on', forMs: 10_000 });
      await site.shutDown(A);
      expect(site.toggles).toEqual([true, false]);
    },
  );

  test('is armed and cancelled at once by an edit', async () => {
    await running({});
    await site.add({ deviceTimerMs: 20_000, replace: true });
    expect(site.countdown).toBeDefined();
    await site.add({ replace: true });
    await site.hold(35, 30_000);
    expect([site.countdown, site.toggles]).toEqual([undefined, [true]]);
  });

  test('does not end a manual command after a pause', async () => {
    await running({ deviceTimerMs: 20_000 });
    await site.settle(site.service.setPaused('fan', true, 'ada'));
    await byHand({ state: 'on' });
    await site.pass(60_000);
    expect(site.toggles).toEqual([true, false, true]);
  });

  const setModel = (model: string, zigbeeModel?: string) =>
    site.update('socket', { meta: deviceMetaSchema.parse({ name: 'socket', model, zigbeeModel }) });

  test.each([
    ['E2204', undefined, {}],
    ['S60ZBTPF', 'SONOFF/S60ZBTPF', undefined],
    ['A1Z', 'TS011F', undefined],
  ])('of the Zigbee model %s is offered only if it is known to work', async (model, zigbeeModel, timer) => {
    await running({});
    site.describe('socket', { state: false }, 'zigbee2mqtt');
    setModel(model, zigbeeModel);
    expect(site.service.outputs('socket').map((output) => output.timer)).toEqual([timer]);
  });

  test('of an unlisted Zigbee model is sent, with a warning instead of a promise', async () => {
    await running({});
    site.describe('socket', { state: false }, 'zigbee2mqtt');
    setModel('S60ZBTPF', 'SONOFF/S60ZBTPF');
    const rule = { name: 'other', switch: 'socket', replace: true };
    const added = await site.add({ ...rule, deviceTimerMs: 60_000 });
    expect(added).toMatchObject({ deviceTimerMs: 60_000, canUseDeviceTimer: true });
    expect(site.actions.at(-1)).toContain('on_time');
    expect(site.service.problems()).toEqual([]);
    for (const text of [addedText(added), listText(site.service.view())]) {
      expect(text).toMatch(/Warning: .*may ignore its timer/);
      expect(text).not.toMatch(/off after|switches it off/);
    }
    expect(addedText(await site.add(rule))).not.toMatch(/--device-timer|may ignore/);
  });

  test('that is stored for a Tuya plug is reported instead of promised', async () => {
    await running({});
    site.describe('socket', { state: false }, 'zigbee2mqtt');
    const rule = { name: 'other', switch: 'socket', replace: true };
    const problems = () => site.service.problems().filter(({ reason }) => reason.includes('may stay on'));
    setModel('E2204');
    await site.add({ ...rule, deviceTimerMs: 60_000 });
    expect(problems()).toEqual([]);
    expect(listText(site.service.view())).toContain('off after');
    setModel('A1Z', 'TS011F');
    expect(problems()).toMatchObject([{ code: 'AUTOMATION_FAULT', automation: 'other' }]);
    expect(listText(site.service.view())).not.toContain('off after');
    await expect(site.add({ ...rule, deviceTimerMs: 60_000 })).rejects.toThrow(/has no timer/);
    expect(addedText(await site.add(rule))).not.toContain('--device-timer');
    expect(problems()).toEqual([]);
  });

  test('of a Zigbee plug, which may ignore it, does not replace the safe state', async () => {
    await running({});
    site.describe('socket', { state: false }, 'zigbee2mqtt');
    setModel('E2204');
    const { warnings } = await site.add({ name: 'other', switch: 'socket', deviceTimerMs: 60_000 });
    expect([warnings.join(), site.actions.at(-1)]).toEqual([
      expect.stringMatching(/test yours/),
      expect.stringMatching(/on_time/),
    ]);
    await site.shutDown(A);
    expect(site.actions.at(-1)).toMatch(/OFF/);
  });

  test.each([
    [{ safe: 'on' }, /safe state on/],
    [{ switch: 'greenhouse:pump' }, /has no timer/],
  ] as const)('is refused with %j', async (rule, message) => {
    site = await Site.start();
    await expect(site.add({ deviceTimerMs: 60_000, ...rule })).rejects.toThrow(message);
  });
});

test('losing and regaining control does not count as a loop', async () => {
  await running({});
  const engine = site.nodes.get(A)?.engine;
  for (let count = 0; count < LOOP.changes; count++) {
    void engine?.suspend('noBroker');
    await site.hold(35, 500);
    engine?.resume();
    await site.hold(35, 500);
  }
  expect([site.toggles.length, site.isOn, site.service.problems()]).toEqual([1 + 2 * LOOP.changes, true, []]);
});

test('a plug that comes on without reporting it is switched off within a minute', async () => {
  await running({});
  await site.hold(20, 5_000);
  site.isOn = true;
  await site.hold(20, 60_000);
  expect(site.isOn).toBe(false);
});

describe.each(['remove', 'pause'] as const)('a node that missed a %s', (verb) => {
  const change = () =>
    site.settle(verb === 'remove' ? site.service.remove('fan', 'ada') : site.service.setPaused('fan', true, 'ada'));
  const miss = async () => {
    await running({}, 2);
    site.kill(B);
    // Toggles the switch six times while B is down, so that B's saved state of the automation is many changes behind A's.
    for (const temperature of [20, 35, 20, 35, 20, 35]) await site.hold(temperature, 5_000);
    expect(changedText(verb, await change())).toContain('Warning: gateway-2 is offline');
    await site.pass(15_000);
  };

  test.each([false, true])(
    'acts alone, says so, and then sends the safe state (restarted: %s)',
    async (isRestarted) => {
      await miss();
      site.kill(A);
      site.hasQuorum = () => site.nodes.has(A);
      site.boot(B);
      await site.hold(35, 8_000);
      expect(site.isOn).toBe(true);
      expect(listText(site.service.view())).toContain('(unconfirmed)');
      expect(site.service.problems()).toMatchObject([{ code: 'AUTOMATION_UNCONFIRMED', automation: 'fan' }]);
      if (isRestarted) site.kill(B);
      site.boot(A);
      if (isRestarted) site.boot(B);
      await site.hold(35, 8_000);
      expect([site.isOn, site.service.problems()]).toEqual([false, []]);
    },
  );

  test('leaves the switch alone if it returns beside the other', async () => {
    await miss();
    const sent = site.commands.length;
    const dueMs = site.nowMs + 12_000;
    site.hasQuorum = (name) => name === A || site.nowMs > dueMs;
    site.boot(B);
    await site.hold(35, 20_000);
    expect(site.commands.slice(sent)).toEqual([]);
  });

  test('in a partition says so too, and sends the safe state afterwards', async () => {
    await running({}, 2);
    await site.hold(20);
    site.partition = { sensor: B, plug: B };
    site.hasQuorum = (name) => name === A || site.partition === undefined;
    await change();
    await site.hold(20, 20_000);
    await site.hold(35, 60_000);
    expect([site.isOn, site.nodes.get(B)?.service.problems()[0]?.code]).toEqual([true, 'AUTOMATION_UNCONFIRMED']);
    site.partition = undefined;
    await site.hold(35, 8_000);
    expect(site.isOn).toBe(false);
  });
});

test.each([
  [/not running: the disk cannot be written/, () => void site.nodes.get(A)?.engine.suspend('diskFailed')],
  [/not running: no gateway can send/, () => Object.assign(site, { hasBroker: false })],
  [/the time is not known/, () => Object.assign(site, { isTimeKnown: false })],
])('an automation that cannot act is a problem: %s', async (reason, fail) => {
  await running({ between: ['12:00-14:00'] });
  fail();
  await site.hold(35, 61_000);
  expect(site.service.problems()).toMatchObject([{ reason: expect.stringMatching(reason) }]);
});

test('a node that has never read the rules still switches by hand', async () => {
  site = await Site.start();
  site.setRelay(true);
  site.kill(A);
  site.boot(A, { hasQuorum: false });
  await byHand({ state: 'off' });
  expect(site.isOn).toBe(false);
});
