import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock, VirtualClock } from '../../../core/base/time/index.ts';
import { GpioOutputs, gpioLineSchema } from '../../../firmware-shim/gpio/index.ts';
import { eventually } from '../../support/eventually.ts';
import { FakeGpioTools } from './fake-tools.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-gpio-'));
});
afterEach(() => rm(folder, { recursive: true }));

describe('a lease', () => {
  function open(saved: string[] = []) {
    const [clock, pump] = [new VirtualClock(), { isOn: saved.length > 0, isBroken: false, saved }];
    const set = async (isOn: boolean) => {
      if (pump.isBroken) throw new Error('The bus is busy.');
      pump.isOn = isOn;
    };
    const leases = { load: async () => pump.saved, save: async (saved) => void Object.assign(pump, { saved }) };
    const outputs = new GpioOutputs({ lines: {}, others: new Map([['pump', set]]), leases, clock });
    const on = (leaseMs: number) => outputs.set('pump', true, { leaseMs });
    const pass = async (ms: number) => {
      clock.advance(ms);
      await new Promise(setImmediate);
      return pump.isOn;
    };
    return { outputs, pump, on, pass };
  }

  it('ends unless it is renewed, and retries a failed off', async () => {
    const { pump, on, pass } = open();
    await on(30_000);
    await pass(20_000);
    await on(30_000);
    expect(await pass(29_999)).toBe(true);
    pump.isBroken = true;
    await pass(1);
    pump.isBroken = false;
    expect([await pass(5_000), pump.saved]).toEqual([false, []]);
  });

  it('ends when the shim stops, and after a crash', async () => {
    const { outputs, pump, on } = open();
    await on(30_000);
    const next = open(pump.saved);
    await Promise.all([outputs.stop(), next.outputs.start()]);
    expect([pump.isOn, await next.pass(0), next.pump.saved]).toEqual([false, false, []]);
  });

  it('is cancelled by a command without one', async () => {
    const { outputs, pump, on, pass } = open();
    await on(30_000);
    await outputs.set('pump', true);
    await pass(60_000);
    await outputs.stop();
    expect([pump.isOn, pump.saved]).toEqual([true, []]);
  });
});

describe.each([1, 2] as const)('outputs by the programs of libgpiod %i', (version) => {
  it('keep their value until set again, with one process per line', async () => {
    const tools = await FakeGpioTools.create(folder, version);
    const lines = { fan: gpioLineSchema.parse({ line: 18, activeLow: true, bias: 'pull-up' }) };
    const clock = new VirtualClock();
    const outputs = new GpioOutputs({ lines, clock, folder: tools.folder });
    const elapse = async (delayMs: number): Promise<void> => {
      await eventually(() => expect(clock.nextDueMs()).toBe(clock.monotonicMs() + delayMs));
      clock.advance(delayMs);
    };
    // gpioset 1.x prints no confirmation, so the shim waits on a timer. Fire that timer only after gpioset has set the line.
    const confirm = async (entries: number): Promise<void> => {
      if (version === 2) return;
      await eventually(async () => expect(await tools.log()).toHaveLength(entries));
      await elapse(150);
    };
    await Promise.all([outputs.set('fan', true), confirm(1)]);
    const pulse = outputs.set('fan', false, { pulseMs: 20 });
    await confirm(3);
    await elapse(20);
    await confirm(5);
    await pulse;
    await outputs.set('fan', true);
    const all = ['18=1', '18 released', '18=0', '18 released', '18=1'];
    expect(await tools.log()).toEqual(all);
    await outputs.stop();
    expect(await tools.log()).toEqual([...all, '18 released']);
  });

  it.each([
    ['gpiochip15', 'pinctrl-rp1', undefined],
    ['gpiochip4', 'pinctrl-rp1', undefined],
    ['gpiochip0', '1c20800.pinctrl', undefined],
    ['gpiochip2', 'mcp23017', 'mcp23017'],
    ['gpiochip2', 'mcp23017', '2'],
  ])('drive %s [%s] when the chip is %s', async (name, label, chip) => {
    const tools = await FakeGpioTools.create(folder, version, name, label);
    const lines = { fan: gpioLineSchema.parse({ line: 18, chip }) };
    const outputs = new GpioOutputs({ lines, clock: systemClock, folder: tools.folder });
    await outputs.set('fan', true);
    await eventually(async () => expect(await tools.log()).toEqual(['18=1']));
    await outputs.stop();
  });

  it('report errors', async () => {
    const lines = { fan: gpioLineSchema.parse({ line: 18, chip: 'gpiochip9', bias: 'pull-down' }) };
    const tools = await FakeGpioTools.create(folder, version);
    const outputs = new GpioOutputs({ lines, clock: new VirtualClock(), folder: tools.folder });
    await expect(outputs.set('pump', true)).rejects.toMatchObject({
      code: 'DEVICE_ARGUMENTS_INVALID',
      message: 'Unknown output "pump"; configured outputs: fan.',
    });
    await expect(outputs.set('fan', true)).rejects.toMatchObject({ code: 'DEVICE_CALL_FAILED' });
    const missing = new GpioOutputs({ lines, clock: new VirtualClock(), folder: '/nowhere/' });
    await expect(missing.set('fan', true)).rejects.toThrow('Debian');
  });
});
