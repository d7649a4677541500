import { expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { type InputOptions, inputsYaml } from '../../../core/device/setup/inputs.ts';
import { configLines, configText } from '../../../core/device/setup/sensors.ts';
import { loadMap } from '../../../core/inputs/modbus/index.ts';
import { planFiles } from '../../../firmware-shim/flash/plan/plan.ts';
import { shimConfigSchema } from '../../../firmware-shim/index.ts';
import { BOOT_FILES } from './pi-image.ts';

function card(options: InputOptions, before: Record<string, string> = BOOT_FILES['cloud-init']) {
  const login = { node: 'shed', site: 'home', instance: 'lattice-1', brokers: ['mqtt://10.0.0.2'], password: 'x' };
  const identity = { ...login, releaseKeys: [], ca: undefined, wifi: undefined, user: 'pi', sshKeys: [] };
  const inputs = inputsYaml(options, () => {});
  const { files } = planFiles({ identity, payload: {}, overlays: [], inputs, read: (path) => before[path] });
  const texts = Object.fromEntries(files.map(({ path, content }) => [path, Buffer.from(content).toString()]));
  return { texts, config: shimConfigSchema.parse(parse(texts['lattice/shim.yaml'] as string)) };
}

it('writes the inputs, which a card keeps until it gets others', () => {
  const run = `cat "/run/a b" | cut -d= -f2 # it's: 1`;
  const url = 'rtu:///dev/ttyUSB0?unit=1&baud=9600';
  const options = { serial: ['uno=/dev/ttyACM0@115200', '/dev/ttyUSB1'], command: [`tank=${run}`], every: 30_000 };
  const { texts, config } = card({ ...options, modbus: [url, `b=${url.replace('=1', '=2')}`], map: ['sdm120'] });
  expect(config).toMatchObject({
    serial: { uno: { path: '/dev/ttyACM0', baud: 115_200 }, serial_2: { path: '/dev/ttyUSB1', baud: 9_600 } },
    commands: { tank: { run, intervalMs: 30_000 } },
    modbus: { modbus: { url, map: loadMap('sdm120') }, b: { map: loadMap('sdm120') } },
  });
  expect(texts['cmdline.txt']).toContain('console=serial0');
  expect(card({}, texts).config).toEqual(config);
  expect(card({ serial: ['none'] }, texts).config).toEqual(card({}).config);
});

it("takes the header's UART from the login console", () => {
  const { texts } = card({ serial: ['/dev/serial0'], columns: ['t', 'h'] });
  expect(texts['cmdline.txt']).not.toContain('serial0');
  expect(texts['config.txt']).toContain('\nenable_uart=1\n[pi5]\ndtparam=uart0_console\n[all]\n');
  expect(
    configText(
      texts['config.txt'] as string,
      configLines({}, (path) => texts[path]),
    ),
  ).toBe(texts['config.txt']);
});

it.each<[InputOptions, string]>([
  [{ serial: ['COM3'] }, 'serial.serial.path'],
  [{ serial: ['/dev/ttyUSB0@fast'] }, '[NAME=]PORT[@BAUD]'],
  ...[':', ',', ' '].map((mark): [InputOptions, string] => [{ serial: [`/dev/ttyUSB0${mark}9600`] }, '[@BAUD]']),
  [{ serial: ['/dev/ttyUSB0'], modbus: ['rtu:///dev/ttyUSB0?unit=1'], map: ['sdm120'] }, 'use the port /dev/ttyUSB0'],
  [{ serial: ['a=/dev/ttyUSB0'], command: ['a=true'] }, 'two inputs are named a'],
  [{ command: ['a=true', 'a=false'] }, 'the same name'],
  [{ modbus: ['tcp://meter/1'] }, '--map'],
  [{ modbus: ['http://meter'], map: ['sdm120'] }, 'unknown scheme'],
  [{ columns: ['t'] }, '--columns needs'],
])('refuses %j', (options, cause) => {
  expect(() => card(options)).toThrow(cause);
});

it('warns of a command that the sandbox would stop', () => {
  const warn = vi.fn();
  inputsYaml({ command: ['python3 /home/pi/tank.py', 'sudo tank', '/usr/local/bin/tank'] }, warn);
  expect(warn).toHaveBeenCalledTimes(2);
});
