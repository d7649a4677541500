import { execFileSync } from 'node:child_process';
import { mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../core/base/time/index.ts';
import { GpioInputs, gpioInputLineSchema } from '../../../firmware-shim/gpio/index.ts';
import { eventually } from '../../support/eventually.ts';
import { FakeGpioTools } from './fake-tools.ts';

let folder: string;
let inputs: GpioInputs | undefined;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-gpio-'));
});
afterEach(async () => {
  await inputs?.stop();
  await rm(folder, { recursive: true });
});

describe.each([1, 2] as const)('inputs by the programs of libgpiod %i', (version) => {
  it('report their state, each debounced change, and their removal', async () => {
    const tools = await FakeGpioTools.create(folder, version, 'gpiochip15', 'pinctrl-rp1');
    await writeFile(join(folder, 'line17'), '1\n');
    execFileSync('mkfifo', [join(folder, 'edges17')]);
    const seen: unknown[] = [];
    const faults: string[] = [];
    inputs = new GpioInputs({
      lines: { door: gpioInputLineSchema.parse({ line: 17, bias: 'pull-up', activeLow: true }) },
      clock: systemClock,
      folder: tools.folder,
      onChange: async () => void seen.push(inputs?.values['door']),
      onFault: (name) => faults.push(name),
    });
    inputs.start();
    // Opening the pipe blocks until gpiomon reads it.
    const edges = await open(join(folder, 'edges17'), 'w');
    expect(seen).toEqual([true]);
    const [rising, falling] = version === 1 ? ['1', '0'] : ['1', '2'];
    await edges.write(`${falling}\n${rising}\n${falling}\n`);
    await eventually(() => expect(seen).toEqual([true, false]));
    await edges.close();
    await eventually(() => expect(seen).toEqual([true, false, null]));
    expect(faults).toEqual(['door']);
    expect([...inputs.faults]).toEqual([['door', 'gpiomon exited.']]);
  });
});

it('an input whose chip is missing is unavailable from the start', async () => {
  const faults: unknown[] = [];
  inputs = new GpioInputs({
    lines: { door: gpioInputLineSchema.parse(17) },
    clock: systemClock,
    folder: '/nowhere/',
    onChange: async () => {},
    onFault: (_name, error) => faults.push(error),
  });
  inputs.start();
  await eventually(() => expect(inputs?.values).toEqual({ door: null }));
  expect(faults).toMatchObject([{ code: 'DEVICE_CALL_FAILED' }]);
});
