import { stringify } from 'yaml';
import { z } from 'zod';
import { parseConfig } from '../../base/config/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { loadMap } from '../../inputs/modbus/index.ts';
import { type ModbusSettings, modbus as poller } from '../../inputs/polling/modbus/index.ts';
import { checkInputs, inputsShape, type ModbusConfig } from './inputs-config.ts';
import { BUSES, overlaysOf } from './sensors.ts';

/** Each input is `[NAME=]VALUE`. */
export interface InputOptions {
  serial?: string[];
  command?: string[];
  modbus?: string[];
  /** One for each Modbus unit, or one for all. */
  map?: ModbusConfig['map'][];
  columns?: string[];
  /** In ms. */
  every?: number;
  /** The sensors and buses that are enabled with them. */
  sensors?: string[];
}

/** Starts the last part of shim.yaml. card/install.sh keeps that part if a reprovisioned card has none. */
export const INPUTS_MARK = '# Inputs\n';

/** The inputs' part of shim.yaml; undefined if no option names one. Throws USAGE, CONFIG_UNREADABLE and CONFIG_INVALID. */
export function inputsYaml(options: InputOptions, warn: (text: string) => void): string | undefined {
  const { serial, command, modbus, map = [], columns, every: intervalMs } = options;
  if (columns && (serial?.length ?? 0) + (command?.length ?? 0) !== 1)
    throw usage('--columns needs exactly one --serial or --command');
  if (intervalMs !== undefined && !command && !modbus) throw usage('--every needs --command or --modbus');
  const units = named('modbus', modbus);
  if (map.length !== units.length && (map.length !== 1 || units.length === 0))
    throw usage('Give one --map for each --modbus, or one for all');
  if (!serial && !command && !modbus) return undefined;
  const ports = named('serial', serial).map(([name, port]) => {
    const [, path, baud] = /^(.*?)(?:@(\d+))?$/s.exec(port) ?? [];
    if (/@|[:, ]\d{3,}$/.test(path ?? ''))
      throw usage(`--serial takes [NAME=]PORT[@BAUD], not ${JSON.stringify(port)}`);
    return [name, { path, baud: baud && Number(baud), columns }];
  });
  const commands = named('command', command).map(([name, run]) => {
    if (/\/home\/|\/root\/|(?:^|\s)(?:~\/|sudo\s)/.test(run))
      warn(
        `Warning: the command ${name} runs without sudo and cannot see home folders. Put scripts in /usr/local/bin.`,
      );
    const bus = /\bi2c|smbus/i.test(run) ? 'i2c' : /\bspi(?:dev|\b)/i.test(run) ? 'spi' : undefined;
    if (bus && !overlaysOf(options.sensors ?? []).includes(BUSES[bus] as string))
      warn(`Warning: the command ${name} seems to use ${bus}. If that bus is off, add --sensors ${bus}.`);
    return [name, { run, intervalMs, columns }];
  });
  // A map is copied into the configuration, since its file is not on the Pi.
  const polled = units.map(([name, url], at) => [
    name,
    { ...modbusSettings(name, { url, map: map[at] ?? map[0] ?? '' }), intervalMs },
  ]);
  const sections = Object.entries({ serial: ports, commands, modbus: polled }).filter(([, list]) => list.length > 0);
  if (sections.length === 0) return INPUTS_MARK;
  const yaml = stringify(Object.fromEntries(sections.map(([key, list]) => [key, Object.fromEntries(list)])), {
    aliasDuplicateObjects: false,
  });
  parseConfig(yaml, z.object(inputsShape).superRefine(checkInputs), 'The list of inputs', 'USAGE');
  return INPUTS_MARK + yaml;
}

/** Validates a unit, and reads its map. Throws CONFIG_UNREADABLE and CONFIG_INVALID. */
export function modbusSettings(name: string, { url, map }: Pick<ModbusConfig, 'url' | 'map'>): ModbusSettings {
  const settings = { url, map: typeof map === 'string' ? loadMap(map) : map };
  return parseConfig(JSON.stringify(settings), poller.schema, `The Modbus unit ${name}`);
}

function named(kind: string, values: readonly string[] = []): [name: string, value: string][] {
  const given = values.filter((value) => value !== 'none');
  const entries = given.map((text, at): [string, string] => {
    const [, name = at === 0 ? kind : `${kind}_${at + 1}`, value = ''] = /^(?:([\w.-]+)=)?(.*)$/s.exec(text) ?? [];
    return [name, value];
  });
  if (new Map(entries).size < entries.length) throw usage(`Two of --${kind} have the same name`);
  return entries;
}

function usage(problem: string): LatticeError {
  return new LatticeError('USAGE', `${problem}.`);
}
