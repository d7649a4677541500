import { parse } from 'yaml';
import { LatticeError } from '../../base/errors/index.ts';
import { type InputOptions, inputsYaml } from './inputs.ts';
import { overlaysOf } from './sensors.ts';

export type Section = 'serial' | 'commands' | 'modbus' | 'inputs' | 'outputs';

export interface Change {
  /** Entries by name, as in shim.yaml. A field that is omitted keeps its value. */
  set: Partial<Record<Section, Record<string, object>>>;
  sensors: string[];
  /** Names of entries and sensors. They are removed first. */
  remove: string[];
}

type ChangeOptions = InputOptions & { gpioInput?: string[]; gpioOutput?: string[]; remove?: string[] };

/** Turns the options of `device set` into a change. Throws USAGE, CONFIG_UNREADABLE and CONFIG_INVALID. */
export function changeOf(options: ChangeOptions, warn: (text: string) => void = () => {}): Change {
  const { sensors, remove, serial = [], command = [], modbus = [], gpioInput, gpioOutput } = options;
  if ([...serial, ...command, ...modbus].includes('none'))
    throw new LatticeError('USAGE', 'To remove an input, give --remove NAME.');
  overlaysOf(sensors ?? []);
  const inputs = parse(inputsYaml(options, warn) ?? '') as Change['set'] | null;
  const set = { ...inputs, inputs: linesOf('--gpio-input', gpioInput), outputs: linesOf('--gpio-output', gpioOutput) };
  if (!sensors?.length && !remove?.length && Object.values(set).every((each) => Object.keys(each).length === 0))
    throw new LatticeError('USAGE', 'Name a sensor or an input to add, change or remove.');
  return { set, sensors: sensors ?? [], remove: remove ?? [] };
}

function linesOf(option: string, texts: readonly string[] = []): Record<string, object> {
  const entries = texts.map((text) => {
    const [, name, line, flags = ''] =
      /^([\w.-]+)=(?:gpio)?(\d+)((?:, ?(?:active-low|pull-up|pull-down))*)$/i.exec(text) ?? [];
    const [bias = 'as-is', ...others] = flags.toLowerCase().match(/pull-\w+/g) ?? [];
    if (name === undefined || others.length > 0) {
      const form = 'NAME=GPIO[,active-low][,pull-up|pull-down]';
      throw new LatticeError('USAGE', `${option} takes ${form}, not ${JSON.stringify(text)}.`);
    }
    return [name, { line: Number(line), activeLow: /active-low/i.test(flags), bias }] as const;
  });
  if (new Map(entries).size < entries.length) throw new LatticeError('USAGE', `Two of ${option} have the same name.`);
  return Object.fromEntries(entries);
}
