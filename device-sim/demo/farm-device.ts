import type { LatticeError } from '../../core/base/errors/index.ts';
import { seededRandom } from '../../core/base/random/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { type DeviceDefinition, defaultsOf, defineDevice, RunningDevice } from '../../core/device/definition/index.ts';
import { boardOf, DIALECTS, type Dialect, type Firmware } from '../firmware/index.ts';
import { timeOfDay } from '../generators/time-of-day.ts';
import { type DemoDevice, dialectOf, isPlug } from './devices.ts';
import type { DemoFarm } from './farm.ts';

export interface FarmDevice {
  running: RunningDevice;
  firmware: Firmware;
}

/** Each device measures or switches a part of the shared farm. */
function definitionOf(farm: DemoFarm, name: DemoDevice): DeviceDefinition {
  const valuesAt = (tsMs: number): Record<string, number | boolean> => {
    const { relay: _, ...values } = farm.read(tsMs)[name];
    return values;
  };
  const metrics = Object.entries(valuesAt(0)).map(([metric, value]) => [
    metric,
    typeof value === 'boolean' ? { kind: 'state' } : {},
  ]);
  return defineDevice({
    metrics: Object.fromEntries(metrics),
    start: ({ clock }) => ({
      step: () => farm.stepTo(clock.now()),
      read: () => valuesAt(clock.now()) as Record<string, number>,
      switches: isPlug(name) ? { relay: (isOn) => Object.assign(farm.plugs[name], { isOn }) } : {},
    }),
  });
}

/** Starts one of the farm's devices in real time. A plug resumes its last state. */
export async function startFarmDevice(
  farm: DemoFarm,
  name: DemoDevice,
  host: { clock: Clock; report(): void; onFailure(error: LatticeError): void },
): Promise<FarmDevice> {
  const definition = definitionOf(farm, name);
  const isOn = isPlug(name) && farm.plugs[name].isOn;
  const [settings, random, hourAt] = [defaultsOf(definition), seededRandom(name), timeOfDay({}, 0)];
  const running = await RunningDevice.start(definition, { ...host, name, isSimulated: true, settings, random, hourAt });
  if (isOn) await running.setSwitch('relay', true);
  return { running, firmware: (DIALECTS[dialectOf(name)] as Dialect).firmware(name, boardOf(running, host, isOn)) };
}
