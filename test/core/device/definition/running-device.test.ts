import { setImmediate } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { defaultsOf, defineDevice, RunningDevice } from '../../../../core/device/definition/index.ts';

async function run(given, report = () => {}) {
  const definition = defineDevice({ metrics: { level: {} }, ...given });
  const [clock, failures] = [new VirtualClock(), []];
  const host = { name: 'tank', isSimulated: true, clock, hourAt: () => 0, random: seededRandom(1), file: 'tank.ts' };
  const onFailure = (error) => failures.push(error.message);
  const device = await RunningDevice.start(definition, {
    ...host,
    settings: defaultsOf(definition),
    report,
    onFailure,
  });
  return { device, clock, failures };
}
const reading = (values) => () => ({ read: () => values });

describe('a definition', () => {
  it.each([
    [{ metrics: { 'soil moisture': {} } }, 'metrics.soil moisture: must be a letter'],
    [{ metrics: { ts: {} } }, 'metrics.ts: is reserved'],
    [{ metrics: { water: { units: 'L' } } }, 'metrics.water: Unrecognized key: "units"'],
    [{ metrics: { power: { kind: 'state' } } }, 'metrics.power: is always a number'],
    [{ metrics: { pressure: { unit: 'L' } } }, 'metrics.pressure: is stored in hPa, to which L does not convert'],
    [{ settings: { intervalMs: 0 } }, 'settings.intervalMs: Too small'],
    [{ start: () => ({ read() {}, switch: {} }) }, 'Unrecognized key: "switch"'],
    [{ start: undefined }, 'start: must be a function'],
    [{ start: () => ({}) }, 'tank, at tank.ts: start() returned an invalid device: read: must be a function.'],
    [{ start: () => ({ read() {}, switches: { level() {} } }) }, "level is also a switch, so it needs kind: 'state'"],
    [{ start: () => ({ read() {}, imitate: { topic: 'a/#' } }) }, 'imitate.topic: must be a topic without wildcards'],
  ])('is refused with its fault: %j', async (given, message) => {
    await expect(run({ start: reading({}), ...given })).rejects.toThrow(message);
  });
});

describe('a running device', () => {
  it('starts again when a declared secret changes, with its switches off, and after a start that failed', async () => {
    const log = [];
    const start = ({ secrets: { KEY } }) => {
      if (KEY === 'wrong') throw new Error('Denied');
      return {
        read: () => ({ level: KEY?.length ?? 0 }),
        switches: { pump: (isOn) => log.push(`${KEY} ${isOn}`) },
        methods: { key: () => KEY },
        stop: () => log.push(`${KEY} stops`),
      };
    };
    const { device, failures } = await run({ secrets: ['KEY'], start });
    const methods = device.methods({ identify: () => ({}) });
    await device.setSwitch('pump', true);
    log.length = 0;
    await device.applySecrets({ OTHER: 'x' });
    await device.applySecrets({ KEY: 'one' });
    expect(log).toEqual(['undefined false', 'undefined stops', 'one false']);
    expect(await methods.key.prepare({}, {})()).toBe('one');
    await device.applySecrets({ KEY: 'wrong' });
    expect([device.read(), failures]).toEqual([{}, [expect.stringContaining('Denied')]]);
    await device.applySecrets({ KEY: 'right' });
    expect(device.read()).toEqual({ level: 5, pump: false });
    await Promise.all([device.stop(), device.applySecrets({ KEY: 'late' })]);
    expect(log.slice(-2)).toEqual(['right false', 'right stops']);
  });

  it('names a secret that it reads without declaring it', async () => {
    await expect(run({ start: ({ secrets }) => secrets.KEY })).rejects.toThrow("secrets: ['KEY']");
  });

  it('sends each event in a reading of its own, once, and refuses other metrics and values', async () => {
    let [emit, reports] = [undefined, 0];
    const start = (context) => {
      ({ emit } = context);
      return { read: () => ({ level: 1 }) };
    };
    const { device, clock } = await run({ metrics: { level: {}, press: { kind: 'event' } }, start }, () => reports++);
    expect(device.description.metrics).toMatchObject({ press: { kind: 'event' } });
    emit('press', 'single');
    emit('press');
    expect([reports, device.read()]).toEqual([2, { level: 1, press: 'single' }]);
    clock.advance(1);
    expect([reports, device.read(), device.read()]).toEqual([3, { level: 1, press: true }, { level: 1 }]);
    expect(() => emit('level', 1)).toThrow("kind: 'event'");
    for (const value of ['', null, Number.NaN, {}]) expect(() => emit('press', value)).toThrow('needs a number');
  });

  it('rounds, converts to the standard unit, and describes the other units', async () => {
    const metrics = { temperature: { unit: '°F', decimals: 0 }, water: { unit: 'L', kind: 'counter' }, a: {}, b: {} };
    const { device } = await run({
      metrics,
      start: reading({ temperature: 68.2, water: 2, a: Number.NaN, b: undefined }),
    });
    expect(device.read()).toStrictEqual({ temperature: 20, water: 2, a: null });
    expect(device.description).toEqual({ metrics: { water: { unit: 'L', kind: 'counter' } }, outputs: [] });
  });

  it.each([
    [{ levle: 1 }, 'tank, at tank.ts: read() returned "levle", which is not in metrics.'],
    [{ level: true }, "level as boolean, but it is declared as number. Give it kind: 'state'."],
    [{ level: '21.5' }, 'Return a number, and set decimals.'],
    [21, 'must return an object'],
  ])('refuses the values %j', async (values, message) => {
    const { device } = await run({ start: reading(values) });
    expect(() => device.read()).toThrow(message);
  });

  it('steps up to each command, ends a pulse, and turns its switches off at the start and the end', async () => {
    const commands = [];
    let level = 0;
    const step = (elapsedMs) => {
      if (commands.at(-1)) level += elapsedMs;
    };
    const switches = { pump: (isOn) => commands.push(isOn) };
    const { device, clock } = await run({ start: () => ({ step, switches, read: () => ({ level }) }) });
    await clock.advance(500);
    await device.setSwitch('pump', true, 300);
    await clock.advance(100);
    expect(device.read()).toEqual({ level: 100, pump: true });
    clock.advance(200);
    await setImmediate();
    clock.advance(1_000);
    expect(device.read()).toEqual({ level: 300, pump: false });
    await expect(device.setSwitch('fan', true)).rejects.toThrow('available: pump');
    await device.setSwitch('pump', true);
    await device.stop();
    expect(commands).toEqual([false, true, false, true, false]);
    await expect(device.setSwitch('pump', true)).rejects.toThrow('stopping');
  });

  it('turns a switch off although its last command hangs, and again when that one ends', async () => {
    const [commands, slow] = [[], Promise.withResolvers()];
    const pump = (isOn) => (isOn ? slow.promise.then(() => commands.push(true)) : commands.push(false));
    const { device, clock } = await run({ start: () => ({ switches: { pump }, read: () => ({ level: 1 }) }) });
    const [on, off] = [device.setSwitch('pump', true), device.setSwitch('pump', false)];
    await setImmediate();
    clock.advance(2_000);
    await off;
    expect(commands).toEqual([false, false]);
    slow.resolve();
    await on;
    expect(commands).toEqual([false, false, true, false]);
    expect(device.read()).toEqual({ level: 1, pump: false });
  });

  it('does not end a pulse after a command that came during it', async () => {
    const [commands, slow] = [[], Promise.withResolvers()];
    const pump = (isOn) => commands.push(isOn) === 2 && slow.promise;
    const { device, clock } = await run({ start: () => ({ switches: { pump }, read: () => ({ level: 1 }) }) });
    const done = Promise.all([device.setSwitch('pump', false, 200), device.setSwitch('pump', false)]);
    await setImmediate();
    clock.advance(200);
    slow.resolve();
    await done;
    await setImmediate();
    expect(commands).toEqual([false, false, false]);
  });

  it('retries the end of a pulse until it succeeds', async () => {
    const commands = [];
    const pump = (isOn) => {
      if ([3, 4].includes(commands.push(isOn))) throw new Error('Bus busy');
    };
    const { device, clock, failures } = await run({
      start: () => ({ switches: { pump }, read: () => ({ level: 1 }) }),
    });
    await device.setSwitch('pump', true, 300);
    for (let second = 0; second < 30; second++) await setImmediate(clock.advance(1_000));
    expect([commands, failures.length]).toEqual([[false, true, false, false, false], 2]);
    expect(device.read()).toEqual({ level: 1, pump: false });
  });

  it('ignores a request for a reading from within one', async () => {
    let requests = 0;
    const start = ({ report }) => ({ step: report, read: report, methods: {} });
    const { device, clock } = await run({ start }, () => requests++);
    clock.advance(10);
    await device.read();
    expect(requests).toBe(0);
    clock.advance(10);
    device.run(() => {});
    expect(requests).toBe(1);
  });

  it('refuses an asynchronous step, whose exceptions would be lost', async () => {
    const { device, clock } = await run({
      start: () => ({ step: () => Promise.reject(new Error('late')), read() {} }),
    });
    clock.advance(10);
    expect(() => device.read()).toThrow('step() must not be async');
  });

  it("gives a method's exception to its caller as a failed call", async () => {
    const flush = () => {
      throw new Error('seconds must be positive');
    };
    const { device } = await run({ start: () => ({ read() {}, methods: { flush } }) });
    await expect(device.methods({ identify: () => ({}) }).flush.prepare({})()).rejects.toMatchObject({
      code: 'DEVICE_CALL_FAILED',
      message: expect.stringMatching(/^seconds must be positive \(running-device\.test\.ts:\d+\)\.$/),
    });
  });

  it('names the device, the file and the line of an exception, also in a timer, and cancels timers when it stops', async () => {
    const fail = () => {
      throw new Error('No probe');
    };
    const start = ({ clock }) => {
      clock.after(10, fail);
      clock.after(30, fail);
      return { read: async () => fail() };
    };
    const { device, clock, failures } = await run({ start });
    const message = expect.stringMatching(/^tank, at \/.*running-device\.test\.ts:\d+: No probe\.$/);
    await expect(device.read()).rejects.toMatchObject({ code: 'DEVICE_CODE_FAILED', message });
    await clock.advance(20);
    await device.stop();
    await clock.advance(20);
    expect(failures).toEqual([message]);
  });
});
