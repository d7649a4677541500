import { LatticeError } from '../../base/errors/index.ts';
import { DEFAULT_GPIO, overlayOf, SENSOR_MODELS, type SensorModel } from './sensor-catalog.ts';

const ENABLE_I2C = 'dtparam=i2c_arm=on';
/** Buses for the owner's scripts and programs, which `--sensors` takes like sensors. */
export const BUSES: Readonly<Record<string, string>> = { i2c: ENABLE_I2C, spi: 'dtparam=spi=on' };
const SPI_PINS = [7, 8, 9, 10, 11];
/** The pins available for sensors. GPIO 0 and 1 are reserved for HATs, and 2 and 3 are the I²C bus. */
const GPIO_PINS = Array.from({ length: 24 }, (_, index) => DEFAULT_GPIO + index);
/** The longest line in config.txt; the Pi's firmware ignores the rest of a longer one. */
const LINE_LENGTH_MAX = 98;
export const I2C_OVERLAY_PATH = 'overlays/i2c-sensor.dtbo';
/** The names of the UART on the Pi's GPIO header. */
export const PI_UART = /\/dev\/(?:serial0|ttyAMA0|ttyS0)\b/;

interface Placement {
  name: string;
  model: SensorModel;
  line: string;
  resource: string;
  /** The supported pins or addresses, each with the text after `@` that selects it. */
  choices: { resource: string; suffix: string }[];
}

const usage = (text: string): LatticeError => new LatticeError('USAGE', `--sensors: ${text}`);

const isBus = (name: string): boolean => Object.hasOwn(BUSES, name.toLowerCase());

export const sensorNames = (): string[] => [...Object.keys(SENSOR_MODELS).filter(overlayOf), ...Object.keys(BUSES)];

function placementOf(text: string): Placement {
  const [, name = '', given] = /^([^@]*)(?:@(.*))?$/.exec(text.toLowerCase()) ?? [];
  const model = SENSOR_MODELS[name];
  const overlay = overlayOf(name);
  if (model?.overlay === null) throw usage(`${name} has no known overlay. ${model.note}`);
  if (model === undefined || overlay === undefined) {
    throw usage(`unknown sensor "${text}". Supported: ${sensorNames().join(', ')}.`);
  }
  const isGpio = model.addresses.length === 0;
  const choiceOf = (at: number): Placement['choices'][number] => {
    const suffix = isGpio ? String(at) : `0x${at.toString(16)}`;
    return { suffix, resource: `${isGpio ? 'GPIO' : 'I2C address'} ${suffix}` };
  };
  const choices = (isGpio ? GPIO_PINS : model.addresses).map(choiceOf);
  const chosen = choices.find(({ suffix }) => given === undefined || suffix === given.replace(/^gpio/, ''));
  if (chosen === undefined) {
    const valid = isGpio
      ? 'a GPIO number from 4 to 27'
      : `the address ${choices.map(({ suffix }) => suffix).join(' or ')}`;
    throw usage(`"${text}" is invalid: ${name} takes ${valid}.`);
  }
  const parameter = given === undefined ? '' : `,${isGpio ? 'gpiopin' : 'addr'}=${chosen.suffix}`;
  return { name, model, line: `dtoverlay=${overlay}${parameter}`, resource: chosen.resource, choices };
}

function checkConflicts(placements: readonly Placement[]): void {
  const used = placements.map(({ resource }) => resource);
  for (const [index, second] of placements.entries()) {
    for (const first of placements.slice(0, index)) {
      if (first.resource !== second.resource || [first, second].every(({ model }) => model.subsystem === 'w1'))
        continue;
      const [free] = [second, first].flatMap(({ name, choices }) =>
        choices.filter(({ resource }) => !used.includes(resource)).map(({ suffix }) => `${name}@${suffix}`),
      );
      const advice =
        free === undefined ? 'Neither has a free alternative' : `Rewire one and name its place, such as ${free}`;
      throw usage(`${first.name} and ${second.name} both use ${first.resource}. ${advice}.`);
    }
  }
}

/**
 * The lines for config.txt that bind sensors to their kernel drivers. An I²C address or a GPIO number may follow a name:
 * `bme280@0x77`, `dht22@17`. Throws USAGE.
 */
export function overlaysOf(sensors: readonly string[]): string[] {
  const placements = sensors.filter((sensor) => sensor !== 'none' && !isBus(sensor)).map(placementOf);
  const buses = Object.keys(BUSES).filter((bus) => sensors.some((sensor) => sensor.toLowerCase() === bus));
  const interrupts = placements
    .filter(({ model }) => model.interruptGpio !== undefined)
    .map((each) => ({ ...each, resource: `GPIO ${each.model.interruptGpio}`, choices: [] }));
  checkConflicts([...placements, ...interrupts]);
  const onSpi = placements.find(({ resource }) => SPI_PINS.some((pin) => resource === `GPIO ${pin}`));
  if (onSpi && buses.includes('spi')) throw usage(`${onSpi.name} and spi both use ${onSpi.resource}.`);
  // 1-Wire probes on the same pin share one overlay.
  const lines = new Map(placements.map(({ resource, line }) => [resource, line]));
  const busLines = buses.map((bus) => BUSES[bus] as string);
  return [...new Set([...(lines.size === 0 ? [] : [ENABLE_I2C]), ...lines.values(), ...busLines])];
}

/** The pin or address of a sensor, such as `GPIO 17`, or the name of a bus. Throws USAGE. */
export const placeOf = (sensor: string): string =>
  isBus(sensor) ? sensor.toLowerCase() : placementOf(sensor).resource;

/** What a sensor has in common with those that config.txt cannot distinguish from it, such as dht11 and dht22@17. */
export const driverOf = (sensor: string): string =>
  overlayOf(sensor.toLowerCase().replace(/@.*/, '')) ?? sensor.toLowerCase();

/** The inverse of `overlaysOf`, for one line. A DHT11 has the line of a DHT22, and gets its name. */
function sensorOf(line: string): string | undefined {
  const [, overlay, place] = /^dtoverlay=(.*?)(?:,(?:gpiopin|addr)=(\w+))?$/.exec(line) ?? [];
  const name = sensorNames().findLast((each) => BUSES[each] === line || (overlay && overlayOf(each) === overlay));
  const sensor = name && place ? `${name}@${place}` : name;
  return sensor && fits([sensor]) ? sensor : undefined;
}

function fits(sensors: readonly string[]): boolean {
  try {
    return overlaysOf(sensors).length > 0;
  } catch {
    return false;
  }
}

/** The sensors and buses in our block of config.txt. */
export const enabledSensors = (bootConfig: string): string[] =>
  blockOf(bootConfig).flatMap((line) => sensorOf(line) ?? []);

/** Whether a list has this sensor, however its name and place are spelled. */
export const hasSensor = (sensors: readonly string[], sensor: string): boolean =>
  sensors.some((each) => each !== 'none' && driverOf(each) === driverOf(sensor) && placeOf(each) === placeOf(sensor));

/** The sensors and buses among the items that a Pi reports, without those that this version does not know. */
export const sensorsIn = (items: readonly { kind: string; name: string }[]): string[] =>
  items.flatMap((item) => (/^(sensor|bus)$/.test(item?.kind) && fits([item.name]) ? item.name : []));

/** Adds sensors to those of a Pi. `displaced` are those whose pin or address a new one takes. After `none`, all are displaced. */
export function addSensors(present: readonly string[], added: readonly string[]) {
  const others = present.filter((old) => !hasSensor(added, old));
  const displaced = others.filter((old) => added.includes('none') || !fits([old, ...added]));
  return { sensors: [...others.filter((old) => !displaced.includes(old)), ...added], displaced };
}

/** config.txt with exactly these sensors. Other lines of our block stay. Unchanged if it has them. Throws USAGE. */
export function withSensors(bootConfig: string, sensors: readonly string[]): string {
  const before = blockOf(bootConfig);
  const after = [...overlaysOf(sensors), ...before.filter((line) => sensorOf(line) === undefined)];
  return before.toSorted().join() === after.toSorted().join() ? bootConfig : configText(bootConfig, after);
}

function blockOf(bootConfig: string): string[] {
  const block = BLOCK.exec(bootConfig.replaceAll('\r', ''))?.[0] ?? '';
  return block.split('\n').filter((line) => !['', BEGIN, ...PI_5_UART, '[all]', END].includes(line));
}

/** Our lines of config.txt. An omitted option keeps its lines from an earlier flash. Throws USAGE and IMAGE_UNUSABLE. */
export function configLines(
  { sensors, overlay }: { sensors?: string[]; overlay?: string[] },
  read: (bootPath: string) => string | undefined,
): string[] {
  const earlier = blockOf(read('config.txt') ?? '');
  const sensorLines = sensors === undefined ? earlier.filter(isSensorLine) : overlaysOf(sensors);
  const otherLines = overlay?.map(overlayLine) ?? earlier.filter((line) => !isSensorLine(line));
  for (const line of sensorLines) {
    const parameter = /^dtoverlay=i2c-sensor,(\w+)/.exec(line)?.[1];
    // Checks that the image's overlay knows the sensor, since the firmware silently skips an unknown parameter. A compiled
    // overlay lists its parameters as NUL-terminated strings.
    if (
      sensors !== undefined &&
      parameter !== undefined &&
      read(I2C_OVERLAY_PATH)?.includes(`${parameter}\0`) === false
    ) {
      throw new LatticeError(
        'IMAGE_UNUSABLE',
        `The image has no overlay for ${parameter}; use a newer Raspberry Pi OS.`,
      );
    }
  }
  return [...new Set([...sensorLines, ...otherLines])];
}

function isSensorLine(line: string): boolean {
  const overlay = /^dtoverlay=([^,]+)/.exec(line)?.[1] ?? '';
  return (
    Object.values(BUSES).includes(line) ||
    Object.keys(SENSOR_MODELS).some((name) => overlayOf(name)?.split(',')[0] === overlay)
  );
}

function overlayLine(text: string): string {
  const line = `dtoverlay=${text.replace(/^dtoverlay=/, '')}`;
  if (line.length <= LINE_LENGTH_MAX && !/\p{Cc}/u.test(line)) return line;
  throw new LatticeError(
    'USAGE',
    `--overlay: ${JSON.stringify(line)} must be one line of at most ${LINE_LENGTH_MAX} characters.`,
  );
}

/**
 * udev links /dev/serial0 to the device tree's `console` alias, which on a Pi 5 is the debug connector. This enables the header's
 * UART and moves the alias there (bcm2712-rpi.dtsi). Only cmdline.txt would start a login console on it.
 */
const PI_5_UART = ['[pi5]', 'dtparam=uart0_console', '[all]'];
const BEGIN = '# lattice: sensors';
const END = '# lattice: end';
const BLOCK = new RegExp(`\\n*${BEGIN}\\n[^]*?${END}\\n`);

/** Replaces Lattice's block in config.txt with these lines, under `[all]`. */
export function configText(before: string, lines: readonly string[]): string {
  const rest = before.replaceAll('\r', '').replace(BLOCK, '\n').trimEnd();
  const uart = lines.includes('enable_uart=1') ? PI_5_UART : [];
  return lines.length === 0 ? `${rest}\n` : `${rest}\n\n${[BEGIN, '[all]', ...lines, ...uart, END].join('\n')}\n`;
}
