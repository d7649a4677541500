import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Change, Section } from '../../core/device/setup/change.ts';
import type { SetupItem } from '../../core/device/setup/index.ts';
import { addSensors, driverOf, overlaysOf, placeOf } from '../../core/device/setup/sensors.ts';
import { type ShimConfig, shimConfigSchema } from '../config.ts';

const SECTIONS = ['serial', 'commands', 'modbus', 'inputs', 'outputs'] as const;

/** An entry that the site has set or, without `value`, removed. */
export interface Override {
  section: Section;
  name: string;
  value?: object | undefined;
  /** The entry of shim.yaml at that time. Once that changes, the file wins. */
  inFile?: object | undefined;
}

const refusal = (text: string): LatticeError => new LatticeError('CONFIG_INVALID', text);
const sectionsOf = ({ serial, commands, modbus, gpio }: ShimConfig) => ({ serial, commands, modbus, ...gpio });
const entryOf = (config: ShimConfig, section: Section, name: string): object | undefined =>
  Object.entries(sectionsOf(config)[section]).find(([key]) => key === name)?.[1];

/** Throws CONFIG_INVALID. */
export function withOverrides(file: ShimConfig, overrides: readonly Override[]): ShimConfig {
  if (overrides.length === 0) return file;
  const sections: Record<Section, Record<string, object>> = structuredClone(sectionsOf(file));
  for (const { section, name, value } of overrides) {
    if (value === undefined) delete sections[section][name];
    else sections[section] = { ...sections[section], [name]: value };
  }
  const { inputs, outputs, ...rest } = sections;
  // Only these sections are validated again, since enrolment may have changed the others.
  const { data, error } = shimConfigSchema.safeParse({ dataDir: file.dataDir, ...rest, gpio: { inputs, outputs } });
  if (data) return { ...file, serial: data.serial, commands: data.commands, modbus: data.modbus, gpio: data.gpio };
  const problems = error.issues.flatMap((issue) =>
    (issue.code === 'invalid_key' ? issue.issues : [issue]).map(({ message }) => [...issue.path, message].join(': ')),
  );
  throw refusal(`${problems.join('; ')}.`);
}

/** The overrides that still apply: the later change wins, so an edit of shim.yaml voids those that it touches or conflicts with. */
export function currentOverrides(file: ShimConfig, overrides: readonly Override[]): Override[] {
  const current = overrides.filter(({ section, name, inFile }) => isSame(entryOf(file, section, name), inFile));
  const kept = current.filter(({ value }) => value === undefined);
  // Takes the entries out first, since two of them may have swapped their ports.
  const trying = current.map((each): Override => ({ ...each, value: undefined }));
  for (const [at, each] of current.entries()) {
    if (each.value === undefined) continue;
    try {
      withOverrides(file, trying.with(at, each));
      trying[at] = each;
      kept.push(each);
    } catch {
      // It conflicts with the file.
    }
  }
  return kept;
}

const isSame = (one: unknown, other: unknown): boolean =>
  isDeepStrictEqual(JSON.parse(JSON.stringify([one])), JSON.parse(JSON.stringify([other])));

export interface Setup {
  overrides: Override[];
  sensors: string[];
}

/** Throws CONFIG_INVALID or USAGE if the change is refused. */
export function applyChange(file: ShimConfig, before: Setup, change: Change): Setup {
  const config = withOverrides(file, before.overrides);
  let { overrides, sensors } = before;
  const put = (section: Section, name: string, value?: object): void => {
    const inFile = entryOf(file, section, name);
    overrides = overrides.filter((each) => each.section !== section || each.name !== name);
    if (value ?? inFile) overrides.push({ section, name, value, inFile });
  };
  for (const name of change.remove) {
    const sections = SECTIONS.filter((section) => entryOf(config, section, name));
    for (const section of sections) put(section, name);
    if (sections.length === 0) sensors = withoutSensor(sensors, name);
  }
  for (const section of SECTIONS) {
    for (const [name, fields] of Object.entries(change.set[section] ?? {}))
      put(section, name, { ...(change.remove.includes(name) ? {} : entryOf(config, section, name)), ...fields });
  }
  const added = addSensors(sensors, change.sensors);
  if (added.displaced.length > 0 && !change.sensors.includes('none'))
    throw refusal(`The Pi has ${added.displaced.join(', ')} at that pin or address. Remove it, or choose another.`);
  const after = { overrides, sensors: added.sensors.filter((name) => name !== 'none') };
  if (change.remove.includes('i2c') && overlaysOf(after.sensors).includes(overlaysOf(['i2c']).join()))
    throw refusal('The bus i2c stays on while the Pi has sensors.');
  const old = sharedPins(config, before.sensors);
  const shared = sharedPins(withOverrides(file, overrides), after.sensors).find((each) => !old.includes(each));
  if (shared !== undefined) throw refusal(shared);
  return after;
}

/** A name without a pin or address is enough, unless the Pi has several such sensors, none of which goes by that name. */
function withoutSensor(sensors: string[], name: string): string[] {
  const alike = sensors.filter((each) => driverOf(each) === driverOf(name));
  const found =
    alike.length === 1 && !name.includes('@') ? alike[0] : alike.find((each) => placeOf(each) === placeOf(name));
  if (found !== undefined) return sensors.filter((each) => each !== found);
  throw refusal(`The Pi has nothing named ${name}.${alike.length > 0 ? ` It has ${alike.join(' and ')}.` : ''}`);
}

function sharedPins({ gpio }: ShimConfig, sensors: readonly string[]): string[] {
  const lines = [gpio.inputs, gpio.outputs].flatMap((section) => Object.entries(section));
  const users = [
    ...sensors.map((name) => [name, placeOf(name)]),
    ...lines.map(([name, { line, chip = 'gpiochip0' }]) => [
      name,
      `GPIO ${line}${chip === 'gpiochip0' ? '' : ` of ${chip}`}`,
    ]),
  ];
  return users.flatMap(([name, pin], at) => {
    const [other] = users.slice(0, at).find((each) => each[1] === pin) ?? [];
    return other === undefined || at < sensors.length ? [] : `${other} and ${name} both use ${pin}.`;
  });
}

export function itemsOf(config: ShimConfig, sensors: readonly string[]): SetupItem[] {
  const of = <Entry>(kind: SetupItem['kind'], entries: Record<string, Entry>, detail: (entry: Entry) => string) =>
    Object.entries(entries).map(([name, entry]) => ({ kind, name, detail: detail(entry).slice(0, 100) }));
  const every = (ms: number): string => `every ${ms / 1_000} s`;
  const pin = ({ line, activeLow, bias }: ShimConfig['gpio']['outputs'][string]): string =>
    `GPIO ${line}${activeLow ? ', active-low' : ''}${bias === 'as-is' ? '' : `, ${bias}`}`;
  // Arguments and variables may be secrets.
  const program = (run: string | string[]): string =>
    [run]
      .flat()
      .join(' ')
      .trim()
      .replace(/^([\w/.-]+(?=\s|$))?.*/s, (all, first = '') => (all === first ? all : `${first} …`.trim()));
  return [
    ...sensors.map(
      (name): SetupItem =>
        placeOf(name) === name ? { kind: 'bus', name, detail: 'on' } : { kind: 'sensor', name, detail: placeOf(name) },
    ),
    ...of('serial', config.serial, ({ path, baud }) => `${path} at ${baud} baud`),
    ...of('command', config.commands, ({ run, intervalMs }) => `${program(run)} ${every(intervalMs)}`),
    ...of('modbus', config.modbus, ({ url, intervalMs }) => `${url} ${every(intervalMs)}`),
    ...of('gpio input', config.gpio.inputs, pin),
    ...of('gpio output', config.gpio.outputs, pin),
  ];
}
