import { messageOf } from '../core/base/errors/index.ts';
import { SENSOR_MODELS } from '../core/device/setup/sensor-catalog.ts';
import { enabledSensors } from '../core/device/setup/sensors.ts';
import type { ShimConfig } from './config.ts';
import { locate, toolsVersion } from './gpio/tools.ts';
import type { SensorFs } from './sensor-fs.ts';

/** The metric that says `ok`, or what is missing. */
export const HARDWARE_STATUS = 'hardware_status';

/** Takes the keys of the working sensors and the faults of the GPIO inputs, and resolves with what is missing, if anything. */
export type HardwareCheck = (
  working: readonly string[],
  faults: ReadonlyMap<string, string>,
) => Promise<string | undefined>;

/** Checks that the sensors in Lattice's part of config.txt respond, and that GPIO lines have their tools and chips. Undefined if there are none. */
export async function openHardwareCheck(
  { gpio, drivers }: Pick<ShimConfig, 'gpio' | 'drivers'>,
  fs: SensorFs,
  toolsFolder = '',
): Promise<HardwareCheck | undefined> {
  const bootConfig = (await fs.read('boot/firmware/config.txt')) ?? (await fs.read('boot/config.txt')) ?? '';
  const isRead = { w1: drivers.oneWire, iio: drivers.iio, hwmon: drivers.hwmon, power_supply: drivers.powerSupply };
  // `read` trims the newline that ends our block.
  const requested = requestedIn(`${bootConfig}\n`).filter(({ subsystem }) => isRead[subsystem]);
  const lines = [...Object.values(gpio.inputs), ...Object.values(gpio.outputs)];
  const findLines = async (): Promise<undefined> => {
    await toolsVersion(toolsFolder);
    for (const line of lines) await locate(toolsFolder, line);
  };
  let needsTools = lines.length > 0;
  if (requested.length === 0 && !needsTools) return undefined;
  return async (working, faults) => {
    const toolsProblem = needsTools ? await findLines().catch(messageOf) : undefined;
    needsTools = toolsProblem !== undefined;
    const missing = requested.filter(({ mark }) => {
      const found = new Set(working.flatMap((key) => mark.exec(key)?.[0] ?? []));
      return found.size < requested.filter((other) => other.mark.source === mark.source).length;
    });
    const places = missing.map(({ name }) => name).join(' or ');
    const advice = 'Check the wiring, or reboot if the sensor was just added.';
    const [fault] = Array.from(faults, ([name, reason]) => `The input ${name} cannot be read: ${reason}`);
    return (
      [places && `No response from ${places}. ${advice}`, toolsProblem ?? fault].filter(Boolean).join(' ') || undefined
    );
  };
}

/** `mark` matches the part of a sensor's key that tells one chip of its kind from another. */
function requestedIn(bootConfig: string) {
  return enabledSensors(bootConfig).flatMap((name) => {
    const [kind = '', place] = name.split('@');
    const model = SENSOR_MODELS[kind];
    if (model === undefined) return [];
    const { subsystem, addresses, driver } = model;
    const address = Number(place ?? addresses[0]).toString(16);
    const onPin = subsystem === 'w1' ? '^oneWire .*' : `${driver}[^/]*`;
    return { name, subsystem, mark: new RegExp(addresses.length > 0 ? `-${address.padStart(4, '0')}\\b` : onPin) };
  });
}
