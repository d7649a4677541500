import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { bytes, printResult, table } from '../../../core/base/command/output.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { DAY_MS, parseDuration } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import * as text from '../../../core/operations/settings.text.ts';
import { type ChecklistStep, type NodeUsage, SETTINGS, type SettingsView } from '../../../core/operations/settings.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { confirm, type EditOptions } from '../../clients/edits.ts';
import { callSite } from '../../clients/gateway-api.ts';

const NODE_TIMEOUT_MS = 10_000;

type SetOptions = EditOptions &
  Partial<
    Record<'timeZone' | 'units' | 'retention' | 'publicUrl' | 'notify', string> &
      Record<'trustedProxy' | 'allowedOrigin', string[]>
  >;

export async function showSite(options: { data: string; json: boolean }): Promise<number> {
  const endpoints = loadEndpoints(resolve(options.data));
  const view = await callGateways(endpoints, SETTINGS.get);
  const results = await Promise.all(
    endpoints.gateways.map((at) =>
      callGateways(endpoints, SETTINGS.node, { at, timeoutMs: NODE_TIMEOUT_MS }).catch(() => at.id),
    ),
  );
  const nodes = results.filter((each) => typeof each !== 'string');
  const unavailable = results.filter((each) => typeof each === 'string');
  const rows = [
    ...nodes.map((one) => [one.node, one.version, bytes(one.usedBytes), bytes(one.freeBytes), text.forecastText(one)]),
    ...unavailable.map((id) => [id, '-', '-', '-', 'unavailable']),
  ];
  const disks = table(['NODE', 'VERSION', 'DISK USED', 'FREE', 'FORECAST'], rows);
  return printResult(options.json, { ...view, nodes, unavailable }, `${viewText(view, nodes)}\n\n${disks}`);
}

export async function setSite(options: SetOptions): Promise<number> {
  const parsed = <T>(given: string | undefined, parse: (given: string) => T) =>
    given === undefined ? undefined : given === 'default' ? null : parse(given);
  const change = {
    timeZone: parsed(options.timeZone, String),
    units: parsed(options.units, (given) => given.toLowerCase() as SettingsView['saved']['units']),
    retentionDays: parsed(options.retention, daysOf),
    publicUrl: parsed(options.publicUrl, String),
    notify: parsed(options.notify, String),
    trustedProxies: parsed(options.trustedProxy?.join(), (list) => list.split(',')),
    allowedOrigins: parsed(options.allowedOrigin?.join(), (list) => list.split(',')),
  };
  if (Object.values(change).every((value) => value === undefined))
    throw new LatticeError(
      'USAGE',
      'Give --time-zone, --units, --retention, --notify, --public-url, --trusted-proxy or --allowed-origin.',
    );
  const { expiring } = await callSite(options, SETTINGS.preview, { body: change });
  const warning = expiring && text.expiringText(expiring);
  if (options.dryRun) return printResult(options.json, { expiring }, warning ?? 'This change deletes nothing.');
  if (warning !== undefined) {
    io().stderr.write(`${warning}\n`);
    await confirm('Continue?', options.yes);
  }
  const view = await callSite(options, SETTINGS.set, { body: { ...change, confirm: expiring !== undefined } });
  const node = await callSite(options, SETTINGS.node, { timeoutMs: NODE_TIMEOUT_MS }).catch(() => undefined);
  // Omits the node's details after the retention is removed, since the store still reports the old retention.
  return printResult(
    options.json,
    { ...view, expiring },
    viewText(view, node && change.retentionDays !== null ? [node] : []),
  );
}

export async function siteChecklist(options: { data: string; json: boolean; dismiss: boolean; show?: boolean }) {
  const view = await callSite(options, SETTINGS.checklist, {
    body: { isShown: options.dismiss ? false : options.show },
  });
  const rows = Object.entries({ ...view.done, heartbeat: view.hasHeartbeat }).map(([step, is]) => [
    text.STEP_LABELS[step as ChecklistStep],
    is ? 'yes' : 'no',
  ]);
  const note = `Home ${view.isShown ? 'shows' : 'does not show'} this list.`;
  return printResult(options.json, view, `${table(['STEP', 'DONE'], rows)}\n\n${note}`);
}

export function daysOf(given: string): number | 'forever' {
  if (given === 'forever') return given;
  // Readings that must be kept for a year are kept for a leap year too.
  const days = parseDuration(given, 366) / DAY_MS;
  if (Number.isInteger(days)) return days;
  throw new LatticeError('USAGE', '--retention needs whole days, weeks or years, such as 90d, 12w or 2y; or forever.');
}

function viewText(view: SettingsView, nodes: NodeUsage[]): string {
  return [
    ...text.settingRows(view, nodes).map(([label, value]) => label.padEnd(17) + value),
    ...text.notesOf(view),
  ].join('\n');
}
