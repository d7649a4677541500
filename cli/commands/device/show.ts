import { ago, oneLine, table } from '../../../core/command/output.ts';
import { pasteableText } from '../../../core/command/pasteable-command.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { silenceText } from '../../../core/liveness/words.ts';
import { queryStore } from '../../../core/local-mesh/store-query.ts';
import { DEVICES } from '../../../core/operations/devices.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { isMeshName, SIMULATED_BOOT } from '../../../core/protocol/index.ts';
import { outputOf } from '../../../core/store-client/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { AccountAdmin } from '../../clients/account-admin.ts';
import { ownNameIn, renamedDevices } from '../../clients/device-names.ts';
import { callSite } from '../../clients/gateway-api.ts';
import { inputsIfKnown } from '../../clients/inputs.ts';
import { pointToOtherSites } from '../../clients/other-sites.ts';
import { settingText } from '../../views/metric-setting.ts';
import { pollingLines } from '../../views/polling.ts';
import { unreadTable } from '../../views/unread-topics.ts';
import { valueRows } from '../../views/value-rows.ts';
import { withLabels } from './labels.ts';
import {
  type Device,
  expiryText,
  HEADINGS,
  type ListOptions,
  notFound,
  ofOtherSite,
  rowOf,
  STORE_TIMEOUT_MS,
  withImported,
} from './list.ts';

const UNWATCHED =
  'No alert watches values that are imported or written directly to the store. For live readings: lattice device add NAME --kind influxdb';

export function deviceShow(name: string, options: ListOptions): Promise<number> {
  return AccountAdmin.run(
    options,
    async (admin) => {
      const asked = renamedDevices(admin.endpoints);
      const others = await ofOtherSite(admin, options);
      const find = async (device?: string): Promise<Device | undefined> =>
        named(
          others ?? (await withLabels(admin.endpoints, withImported(admin, device), { device, attributes: 'true' })),
          name,
        );
      // Only a label needs a search through all devices.
      const device = (isMeshName(name) ? await find(name) : undefined) ?? (await find());
      if (device === undefined)
        throw (await Promise.all([notFound(admin, name, options.site), pointToOtherSites(options)]))[0];
      const own = ownNameIn(await asked, device.device);
      const sections = [
        table(
          [...HEADINGS, 'TOPIC'],
          [[...rowOf(device), device.input === undefined ? device.topic : `(${device.input} input)`]],
        ),
        ...(await unwatchedNotes(admin, device)),
        ...(device.overdue ? [oneLine(`No longer arriving: ${device.overdue.join(', ')}.`, 300)] : []),
        ...(device.certificateExpiresAt
          ? [`Its client certificate is valid until ${expiryText(device.certificateExpiresAt)}.`]
          : []),
        ...(device.silence ? [silenceText(device.silence)] : []),
        ...(device.poll ? [pollingLines(device.poll, systemClock.wallMs()).join('\n')] : []),
      ];
      for (const [headings, rows] of detailsOf(device)) {
        if (rows.length > 0) sections.push(table(headings, rows));
      }
      if (!others) sections.push(...(await assumedUnitNotes(options, device.device)));
      const all = others ? [] : ((await inputsIfKnown(admin.endpoints))?.unread ?? []);
      const unread = all.filter(({ account, keys }) => account === own || (keys && own.startsWith(`${account}.`)));
      sections.push(...(unread.length > 0 ? [unreadTable({ unread, omitted: 0 })] : []));
      const params = { site: device.site, device: device.device };
      const refused = await callSite(options, DEVICES.rejections, { params, timeoutMs: 4_000 }).catch(() => undefined);
      const oversized = refused?.rejections.filter(({ code }) => code === 'PACKET_TOO_LARGE') ?? [];
      sections.push(
        ...oversized.map(({ atMs, reason }) => oneLine(`${ago(atMs, systemClock.wallMs())}: ${reason}`, 600)),
      );
      return {
        json: { ...device, ...(unread.length > 0 && { unread }), ...(oversized.length > 0 && { oversized }) },
        text: sections.join('\n\n'),
      };
    },
    {},
  );
}

/** Notes on the units that nobody has stated. */
async function assumedUnitNotes(options: ListOptions, device: string): Promise<string[]> {
  const views = await callSite(options, METRIC_SETTINGS.list, { query: { device } }).catch(() => []);
  const open = views.filter(({ isUnitAssumed }) => isUnitAssumed);
  const unknown = open.flatMap(({ metric, unit }) => (unit ? [] : metric)).join(', ');
  const guessed = open.flatMap(({ metric, unit }) => (unit ? `${metric} in ${unit}` : [])).join(', ');
  const notes = [unknown && `Unknown units: ${unknown}.`, guessed && `Units guessed from the name: ${guessed}.`];
  const step = pasteableText(`To correct or confirm one: lattice metric set ${device} METRIC --sent-in UNIT`);
  return open.length > 0 ? [`${oneLine(notes.join(' ').trim(), 500)}\n${step}`] : [];
}

/** A note if the device has values that no alert sees. */
export async function unwatchedNotes(admin: AccountAdmin, device: Device): Promise<string[]> {
  return device.importedUntilMs !== undefined || (await hasDirectWrites(admin, device)) ? [UNWATCHED] : [];
}

/** Whether one of the device's latest points bypassed the gateways, which write `tq` with each reading. */
async function hasDirectWrites({ endpoints }: AccountAdmin, { site, device }: Device): Promise<boolean> {
  if (!outputOf(endpoints.store).isEmbedded) return false;
  const latest = `SELECT * FROM reading WHERE site = '${site}' AND device = '${device}' AND time > now() - 1d ORDER BY time DESC LIMIT 100`;
  const [series] = await queryStore(endpoints, latest, STORE_TIMEOUT_MS).catch(() => []);
  const [tq = -1, boot = -1] = ['tq', 'boot'].map((field) => series?.columns.indexOf(field));
  return series?.values.some((row) => (row[tq] ?? null) === null && row[boot] !== SIMULATED_BOOT) ?? false;
}

/** Finds a device by id, or else by label. Throws USAGE. */
function named(devices: Device[], name: string): Device | undefined {
  const isName = (text: unknown): boolean => typeof text === 'string' && text.normalize() === name.normalize();
  const exact = devices.filter(({ device }) => device === name);
  const found = exact.length > 0 ? exact : devices.filter(({ meta, label }) => [label, meta?.['name']].some(isName));
  if (found.length <= 1) return found[0];
  throw new LatticeError('USAGE', `Several devices have that name: ${found.map(({ device }) => device).join(', ')}.`);
}

function detailsOf(device: Device): [string[], string[][]][] {
  const { labels = {}, issues = [], settings = {}, label, location } = device;
  const { poll: _, metrics: __, ...meta } = device.meta ?? {};
  return [
    [['METRIC', 'VALUE', 'ROLE'], valueRows(device)],
    [['METRIC', 'SENT AS'], Object.entries(labels).filter(([name]) => settings[name]?.label === undefined)],
    [['METRIC', 'SETTINGS'], Object.entries(settings).map(([name, setting]) => [name, settingText(setting)])],
    [
      ['PROPERTY', 'VALUE'],
      Object.entries({ ...meta, ...(label && { label }), ...(location && { location }) }).map(([key, value]) => [
        key,
        JSON.stringify(value),
      ]),
    ],
    [['ATTRIBUTE', 'VALUE'], Object.entries(device.attributes ?? {})],
    [
      ['FIELD', 'COUNT', 'LAST', 'ISSUE'],
      issues.map(({ field, count, lastMs, reason }) => [
        field,
        String(count),
        ago(lastMs, systemClock.wallMs()),
        reason,
      ]),
    ],
  ];
}
