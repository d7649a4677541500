import { LatticeError } from '../../../core/errors/index.ts';
import { DEFAULT_GPIO, overlayOf, SENSOR_MODELS, type SensorModel } from '../../drivers/catalog.ts';
import type { ReadBootFile } from './first-boots.ts';

const ENABLE_I2C = 'dtparam=i2c_arm=on';
/** The pins available for sensors. GPIO 0 and 1 are reserved for HATs, and 2 and 3 are the I²C bus. */
const GPIO_PINS = Array.from({ length: 24 }, (_, index) => DEFAULT_GPIO + index);
/** The longest line in config.txt; the Pi's firmware ignores the rest of a longer one. */
const LINE_LENGTH_MAX = 98;
export const I2C_OVERLAY_PATH = 'overlays/i2c-sensor.dtbo';

interface Placement {
  name: string;
  model: SensorModel;
  line: string;
  resource: string;
  /** The supported pins or addresses, each with the text after `@` that selects it. */
  choices: { resource: string; suffix: string }[];
}

const usage = (text: string): LatticeError => new LatticeError('USAGE', `--sensors: ${text}`);

function placementOf(text: string): Placement {
  const [, name = '', given] = /^([^@]*)(?:@(.*))?$/.exec(text.toLowerCase()) ?? [];
  const model = SENSOR_MODELS[name];
  const overlay = overlayOf(name);
  if (model?.overlay === null) throw usage(`${name} has no known overlay. ${model.note}`);
  if (model === undefined || overlay === undefined) {
    throw usage(`unknown sensor "${text}". Supported: ${Object.keys(SENSOR_MODELS).filter(overlayOf).join(', ')}.`);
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
  const placements = sensors.filter((sensor) => sensor !== 'none').map(placementOf);
  const interrupts = placements
    .filter(({ model }) => model.interruptGpio !== undefined)
    .map((each) => ({ ...each, resource: `GPIO ${each.model.interruptGpio}`, choices: [] }));
  checkConflicts([...placements, ...interrupts]);
  // 1-Wire probes on the same pin share one overlay.
  const lines = new Map(placements.map(({ resource, line }) => [resource, line]));
  return lines.size === 0 ? [] : [ENABLE_I2C, ...lines.values()];
}

/** Our lines of config.txt. An omitted option keeps its lines from an earlier flash. Throws USAGE and IMAGE_UNUSABLE. */
export function configLines(
  { sensors, overlay }: { sensors?: string[]; overlay?: string[] },
  read: ReadBootFile,
): string[] {
  const block = BLOCK.exec((read('config.txt') ?? '').replaceAll('\r', ''))?.[0] ?? '';
  const earlier = block.split('\n').filter((line) => !['', BEGIN, ...PI_5_UART, '[all]', END].includes(line));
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
  return line === ENABLE_I2C || Object.keys(SENSOR_MODELS).some((name) => overlayOf(name)?.split(',')[0] === overlay);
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
