import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import {
  type AddRequest,
  METRIC_SETTINGS,
  type MetricChanged,
  type MetricView,
  type SetRequest,
} from '../../../core/operations/metrics.ts';
import { deviceId } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { warnOfUses } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { settingText } from '../../views/metric-setting.ts';
import { matchesText } from '../../views/profile.ts';
import { shortened } from '../../views/value-rows.ts';
import { SETTABLE } from './settable.ts';

interface Options extends Record<string, unknown> {
  data: string;
  json: boolean;
}

const HEADINGS = ['DEVICE', 'METRIC', 'VALUE', 'RAW', 'OUT OF RANGE', 'SINCE', 'SETTINGS'];

export async function listMetrics(device: string | undefined, options: Options): Promise<number> {
  if (device?.startsWith('profile:'))
    throw new LatticeError(
      'USAGE',
      `To list a profile's settings, run \`lattice profile show ${oneLine(device.slice('profile:'.length))}\`.`,
    );
  const views = await callSite(options, METRIC_SETTINGS.list, {
    query: device === undefined ? {} : { device: device.includes('*') ? device : deviceId(device) },
  });
  const text =
    views.length === 0 ? 'No metrics yet: they appear with the first reading.' : table(HEADINGS, views.map(rowOf));
  return printResult(options.json, views, text);
}

export async function listUnknownUnits(options: Options): Promise<number> {
  const all = await callSite(options, METRIC_SETTINGS.unknownUnits);
  const rows = all.map(({ device, metric, value, choices, model, rule, devices }) =>
    [device, metric, value ?? '-', choices.join(', '), model ?? rule ?? '-', devices].map((cell) =>
      oneLine(String(cell)),
    ),
  );
  const text = `${table(['DEVICE', 'METRIC', 'VALUE', 'LIKELY UNITS', 'MODEL OR RULE', 'DEVICES'], rows)}

To confirm one: lattice metric set DEVICE METRIC --sent-in UNIT. Add --all for every device of its model or rule.`;
  return printResult(options.json, all, all.length === 0 ? 'No unit needs to be confirmed.' : text);
}

export function setMetric(device: string, metric: string, options: Options): Promise<number> {
  const given = [...SETTABLE, 'sentIn', 'all']
    .filter((name) => options[name] !== undefined)
    .map((name) => [name, options[name]]);
  return change(device, { metric, ...Object.fromEntries(given) }, options);
}

export async function clearMetric(device: string, metric: string, options: Options): Promise<number> {
  const named = SETTABLE.filter((name) => options[name] === true);
  const cleared: [string, null][] = (named.length > 0 ? named : SETTABLE).map((name) => [name, null]);
  if (isProfile(device) && (named.length === 0 || named.includes('scale'))) cleared.push(['sentIn', null]);
  return change(device, { metric, ...Object.fromEntries(cleared) }, options);
}

const isProfile = (device: string): boolean => device.includes('*') || device.startsWith('profile:');

/** A pattern stands for the profile that selects exactly it, which the gateway adds if need be. Null removes all of a metric's settings. */
async function changeProfile(target: string, metric: string, change: object | null, options: Options): Promise<number> {
  const [params, body] = [{ name: target.replace(/^profile:/, '') }, { metrics: { [metric]: change } }];
  const { PROFILES } = await import('../../../core/operations/profiles.ts');
  const profile = await callSite(options, PROFILES.edit, { params, body });
  const settings = settingText(profile.metrics?.[metric] ?? {}) || 'no settings';
  const text = `In the profile ${profile.name}, ${metric} has ${settings}, from each device's next reading on.`;
  return printResult(options.json, profile, `${oneLine(text, 2_000)}\n${matchesText(profile)}`);
}

async function change(device: string, body: SetRequest, options: Options): Promise<number> {
  const { metric, all: _, ...setting } = body as SetRequest & { all?: boolean };
  if (isProfile(device)) return changeProfile(device, metric, setting, options);
  return printChanged(
    await callSite(options, METRIC_SETTINGS.set, { params: paramsOf(device, options), body }),
    options,
  );
}

/** A device may be named as in its topic, such as `Cold room`. */
function paramsOf(name: string, { data }: Options): { site: string; device: string } {
  return { site: loadEndpoints(resolve(data)).site, device: deviceId(name) };
}

export async function addMetric(device: string, metric: string, options: Options): Promise<number> {
  const { formula, maxAge: maxAgeMs, unit, label } = options;
  if (isProfile(device))
    return changeProfile(device, metric, { formula, maxAgeMs: maxAgeMs ?? null, unit, label }, options);
  const body = { metric, formula, maxAgeMs, unit, label } as AddRequest;
  const added = await callSite(options, METRIC_SETTINGS.add, { params: paramsOf(device, options), body });
  const now = added.value === null ? `has no value now: ${added.problem}` : `is now ${valueText(added)}`;
  const when = added.settings.virtual
    ? `${device} is a virtual device: it reports whenever its inputs do.`
    : `It is stored from the device's next reading on.`;
  return printChanged(added, options, `${metric} of ${device} ${now}. ${when}`);
}

export async function removeMetric(device: string, metric: string, options: Options): Promise<number> {
  if (isProfile(device)) return changeProfile(device, metric, null, options);
  await warnOfUses(options, { devices: deviceId(device), metric, remove: 'true' });
  const removed = await callSite(options, METRIC_SETTINGS.remove, {
    params: paramsOf(device, options),
    body: { metric },
  });
  return printChanged(removed, options, `Removed ${metric} of ${device}. Its stored values stay.`);
}

function printChanged(changed: MetricChanged, { json }: { json: boolean }, summary?: string): number {
  const { device, metric, warnings } = changed;
  const keys = Object.keys(changed.settings);
  const isPastToo = changed.imported ? keys.every((key) => /kind|unit|label/.test(key)) : keys.join() === 'kind';
  const when = isPastToo ? 'also for its stored readings' : 'from its next reading on';
  const text = summary ?? `${metric} of ${device} has ${settingText(changed.settings) || 'no settings'}, ${when}.`;
  printResult(json, changed, oneLine(text, 2_000));
  for (const warning of json ? [] : warnings) io().stderr.write(`Warning: ${warning}\n`);
  return EXIT.ok;
}

function rowOf(view: MetricView): string[] {
  const { device, metric, raw, outOfRange, sinceMs, problem } = view;
  const settings = settingText(view.settings);
  return [
    device,
    metric,
    valueText(view),
    view.isEvent ? '-' : String((view.unit ? shortened(raw) : raw) ?? '-'),
    String(outOfRange),
    settings === '' || sinceMs === undefined ? '-' : `${new Date(sinceMs).toISOString().slice(0, 19)}Z`,
    (settings || '-') + (problem === undefined ? '' : `; not computed: ${problem}`),
  ];
}

function valueText({ value, unit = '', imported, isEvent, isWaiting }: MetricView): string {
  if (isWaiting) return 'waiting';
  if (isEvent) return 'event';
  if (imported) return 'imported';
  return value === null ? 'unavailable' : `${unit ? shortened(value) : value} ${unit}`.trimEnd();
}
