import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { PROFILES, type ProfileView } from '../../../core/operations/profiles.ts';
import { parsedValue } from '../../arguments/value.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { settingText } from '../../views/metric-setting.ts';
import { matchesText, selectorText } from '../../views/profile.ts';

interface Options extends Partial<Record<'device' | 'exclude' | 'where' | 'shadow' | 'clear', string[]>> {
  data: string;
  json: boolean;
  priority?: number;
  sensors?: string;
}

export async function listProfiles(options: Options): Promise<number> {
  const all = await callSite(options, PROFILES.list);
  const rows = all.map((profile) => {
    const parts = partsOf(profile).map(([part]) => part);
    return [
      profile.name,
      selectorText(profile),
      `${profile.priority ?? 0}`,
      `${profile.matches}`,
      oneLine(parts.join(', '), 80) || '-',
    ];
  });
  const none = "No profiles yet. Add one with: lattice profile set NAME --device 'hive-*'";
  return printResult(
    options.json,
    all,
    all[0] ? table(['NAME', 'SELECTS', 'PRIORITY', 'DEVICES', 'SETS'], rows) : none,
  );
}

export async function showProfile(name: string, options: Options): Promise<number> {
  return print(await callSite(options, PROFILES.get, { params: { name } }), options);
}

export async function setProfile(name: string, options: Options): Promise<number> {
  const { device: devices, exclude, where, priority, clear = [] } = options;
  const settings = options.shadow?.map((pair) => {
    const [, setting, value] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
    if (setting && value !== undefined) return [setting.trim(), parsedValue(value)];
    throw new LatticeError('USAGE', `--shadow takes SETTING=VALUE, such as intervalMs=60000, not ${oneLine(pair)}.`);
  });
  const sensors = options.sensors?.split(/[\s,]+/).filter(Boolean);
  const given = Object.entries({
    devices,
    exclude,
    where,
    priority,
    sensors,
    shadow: settings && Object.fromEntries(settings),
  });
  const body = Object.fromEntries([
    ...clear.map((part) => [part, null]),
    ...given.filter(([, value]) => value !== undefined),
  ]);
  return print(await callSite(options, PROFILES.edit, { params: { name }, body }), options);
}

export async function removeProfile(name: string, options: Options): Promise<number> {
  await callSite(options, PROFILES.remove, { params: { name } });
  return printResult(
    options.json,
    { name },
    `Removed the profile ${name}. Its devices keep their own settings and their readings.`,
  );
}

function print(profile: ProfileView, { json }: Options): number {
  const [parts, { name, priority }] = [partsOf(profile), profile];
  const head = `The profile ${name} is for ${selectorText(profile)}${priority ? `, with priority ${priority}` : ''}.`;
  const none = `It sets nothing yet. For example: lattice metric set profile:${name} METRIC --offset N`;
  return printResult(
    json,
    profile,
    `${head}\n${matchesText(profile)}\n\n${parts[0] ? table(['SETTING', 'VALUE'], parts) : none}`,
  );
}

function partsOf({ metrics = {}, shadow = {}, sensors, program }: ProfileView): string[][] {
  return [
    ...Object.entries(metrics).map(([metric, setting]) => [`metric ${metric}`, settingText(setting)]),
    ...Object.entries(shadow).map(([name, value]) => [`shadow ${name}`, JSON.stringify(value)]),
    ...(sensors ? [['sensors', sensors.join(', ')]] : []),
    ...(program ? [['program', program.name]] : []),
  ];
}
