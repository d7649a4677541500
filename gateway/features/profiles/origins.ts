import type { Sees } from '../../../core/auth/index.ts';
import { SETUP_REPORT, type SetupReport } from '../../../core/device/setup/index.ts';
import { hasSensor, sensorsIn } from '../../../core/device/setup/sensors.ts';
import type { DeviceDetails, ValueOrigin } from '../../../core/operations/device-view.ts';
import type { Profile } from '../../../core/operations/profiles.ts';
import { deviceKey, isObject, type Json } from '../../../core/protocol/index.ts';
import { isEntitled, settingsOf } from '../../metrics/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { RESERVED } from './check.ts';

export type Origins = Pick<DeviceDetails, 'profiles' | 'origins'>;

/** Each value that a device has, from the first of its own settings and its profiles that sets it. */
export async function originsOf(
  { config, devices, fleet, ownProgram, state }: Needs<'devices' | 'fleet' | 'ownProgram' | 'state'>,
  device: string,
  sees?: Sees,
): Promise<Origins> {
  const profiles = state.profiles.isLoaded ? state.profiles.of(device) : [];
  if (profiles.length === 0) return {};
  const key = deviceKey(config.site, device);
  const inForce = state.settings.latest(key)?.settings;
  const found = new Map<string, ValueOrigin>();
  const own = { shadow: fleet.shadows.own(config.site, devices.ownName(device)) } as Partial<Profile>;
  const report = fleet.shadows.get(config.site, devices.ownName(device))?.state.reported?.[SETUP_REPORT] as
    | SetupReport
    | undefined;
  const present = Array.isArray(report?.items) ? sensorsIn(report.items) : undefined;
  const listed = profiles.flatMap(({ sensors = [] }) => sensors);
  own.sensors = present?.filter((each) => each !== 'i2c' && !hasSensor(listed, each));
  // The page must open even if the KV store cannot be read.
  const deployed = profiles.some(({ program }) => program) && (await ownProgram()?.(device).catch(() => ''));
  if (deployed) own.program = { name: deployed, digest: '' };
  for (const source of [own, ...profiles]) {
    const { name: profile, shadow = {}, sensors = [], program } = source;
    const add = (kind: ValueOrigin['kind'], name: string, option: string | undefined, value: Json): void => {
      const id = JSON.stringify([kind, name, option]);
      if (profile && found.has(id)) found.get(id)?.overrides.push(profile);
      else found.set(id, { kind, name, option, value, profile, overrides: [] });
    };
    const addShadow = (name: string, value: Json, path?: string): void => {
      if (!isObject(value) || Object.keys(value).length === 0) add('shadow', name, path, value);
      else for (const [step, inner] of Object.entries(value)) addShadow(name, inner, path ? `${path}.${step}` : step);
    };
    for (const [metric, setting] of profile ? settingsOf(source) : (state.settings.own(key)?.settings ?? []))
      for (const [option, value] of Object.entries(setting))
        if (Object.hasOwn(inForce?.get(metric) ?? {}, option)) add('metric', metric, option, value as Json);
    for (const [name, value] of Object.entries(shadow)) if (!RESERVED.includes(name)) addShadow(name, value);
    if (present) for (const sensor of sensors) add('sensor', sensor, undefined, hasSensor(present, sensor));
    if (program && (!profile || isEntitled(source as Profile, device, devices.factsOf(device))))
      add('program', '', undefined, program.name);
  }
  const all = [...found].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, each]) => each);
  // As at their own routes, a user with a scope gets neither the shadow nor a Pi's setup.
  const origins = sees ? all.filter(({ kind, name }) => kind === 'metric' && sees(device, name)) : all;
  return { profiles: profiles.map(({ name }) => name), origins };
}
