import { certificateExpiryMs, EXPIRY_WARNING_MS } from '../../../core/accounts/index.ts';
import { io } from '../../../core/command/io.ts';
import { ago, oneLine, table } from '../../../core/command/output.ts';
import { pasteableText } from '../../../core/command/pasteable-command.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { silenceText } from '../../../core/liveness/words.ts';
import { DEVICES, isRetired } from '../../../core/operations/devices.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import {
  type DeviceLabel,
  isProbe,
  meshTopic,
  type PollState,
  pollStateSchema,
  SIMULATED_BOOT,
  SIMULATOR,
} from '../../../core/protocol/index.ts';
import { createReader, importedDevices, outputOf, type Series } from '../../../core/store-client/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { AccountAdmin, type AccountOptions, assertName } from '../../clients/account-admin.ts';
import { ownName, ownNameIn, renamedDevices } from '../../clients/device-names.ts';
import { externalTarget } from '../../clients/external-store.ts';
import { callSite, gatewayDevices, type LiveDevice } from '../../clients/gateway-api.ts';
import { inputsIfKnown } from '../../clients/inputs.ts';
import { pointToOtherSites } from '../../clients/other-sites.ts';
import { queryStore } from '../../clients/store-query.ts';
import { settingText } from '../../views/metric-setting.ts';
import { pollingLines } from '../../views/polling.ts';
import { unreadTable } from '../../views/unread-topics.ts';
import { valueRows } from '../../views/value-rows.ts';
import { withLabels } from './labels.ts';

interface Device extends LiveDevice, DeviceLabel {
  /** `derived`: flashed or simulated, with a password derived from the site key and no record. `none`: published by another account. */
  account: 'none' | 'registered' | 'derived' | 'locked-out';
  topic: string;
  /** Last used by `lattice sim`, and not added as a device. */
  simulated?: true;
  /** The time of the last imported reading, for a device with no live readings. */
  importedUntilMs?: number;
  poll?: PollState | undefined;
  /** When its client certificate expires, in ISO 8601. */
  certificateExpiresAt?: string;
}

type ListOptions = AccountOptions & { site?: string | undefined };

const UNWATCHED =
  'No alert watches values that are imported or written directly to the store. For live readings: lattice device add NAME --kind influxdb';
const HEADINGS = ['DEVICE', 'ACCOUNT', 'AVAILABILITY', 'LAST READING'];
const POLL_HEADINGS = ['POLLED FROM', 'BY', 'ERROR'];
const STORE_TIMEOUT_MS = 3_000;

export function deviceList(options: ListOptions): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    const others = await ofOtherSite(admin, options);
    if (others) return { json: others, text: table(HEADINGS, others.map(rowOf)) };
    const asked = renamedDevices(admin.endpoints);
    const [all, renamed] = await Promise.all([
      withLabels(admin.endpoints, withImported(admin)),
      asked,
      pointToOtherSites(options),
    ]);
    const retired = all.filter(({ device, lastSeenMs }) => isRetired(device, ownNameIn(renamed, device), lastSeenMs));
    const devices = all.filter((each) => !retired.includes(each));
    for (const { device } of retired.filter(({ account }) => account === 'registered'))
      io().stderr.write(`A replaced sensor can still log in. To revoke that: lattice device remove ${device}\n`);
    const hasLabels = devices.some((each) => labelOf(each) ?? each.location);
    const hasPolled = devices.some(({ poll }) => poll);
    const hasCertificates = devices.some((each) => each.certificateExpiresAt);
    const rows = devices.map((each) => [
      ...rowOf(each),
      ...(hasLabels ? [labelOf(each) ?? '-', each.location ?? '-'] : []),
      ...(hasCertificates ? [expiryText(each.certificateExpiresAt)] : []),
      ...(hasPolled ? pollCells(each.poll) : []),
    ]);
    const headings = [
      ...HEADINGS,
      ...(hasLabels ? ['LABEL', 'LOCATION'] : []),
      ...(hasCertificates ? ['CERTIFICATE UNTIL'] : []),
      ...(hasPolled ? POLL_HEADINGS : []),
    ];
    const text =
      devices.length === 0 ? pasteableText('No devices yet. Add one: lattice device add NAME') : table(headings, rows);
    return { json: devices, text };
  });
}

export function deviceShow(name: string, options: ListOptions): Promise<number> {
  return AccountAdmin.run(options, async (admin) => {
    const asked = renamedDevices(admin.endpoints);
    const others = await ofOtherSite(admin, options);
    const device = named(others ?? (await withLabels(admin.endpoints, withImported(admin, name))), name);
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
  });
}

/** A note on the units that only a name implies. */
async function assumedUnitNotes(options: ListOptions, device: string): Promise<string[]> {
  const views = await callSite(options, METRIC_SETTINGS.list, { query: { device } }).catch(() => []);
  const assumed = views.filter(({ isUnitAssumed }) => isUnitAssumed).map(({ metric, unit }) => `${metric} in ${unit}`);
  const step = pasteableText(`To correct or confirm one: lattice metric set ${device} METRIC --sent-in UNIT`);
  return assumed.length > 0 ? [`${oneLine(`Units guessed from the name: ${assumed.join(', ')}.`, 500)}\n${step}`] : [];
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

/**
 * Lists the devices that publish to this site but use another site's name, `site`. Undefined if `site` is unset or is this site's own name.
 * Throws SITE_NOT_FOUND, UNREACHABLE.
 */
async function ofOtherSite({ endpoints }: AccountAdmin, { site }: ListOptions): Promise<Device[] | undefined> {
  if (site === undefined || site === endpoints.site) return undefined;
  const all = await Promise.any(endpoints.gateways.map((at) => gatewayDevices(endpoints, at))).catch((cause) => {
    throw new LatticeError('UNREACHABLE', 'No gateway responded.', { cause });
  });
  const found = all.filter((each) => each.site === site && !isProbe(each.device));
  if (found.length === 0)
    throw new LatticeError('SITE_NOT_FOUND', `No device publishes here under the site name ${site}.`, {
      remedy: '`lattice device list` names the bridged sites, and `lattice hub sites` those of a hub.',
    });
  return found
    .map((each): Device => ({ ...each, account: 'none', topic: meshTopic(site, each.device, 'state') }))
    .sort((a, b) => (a.device < b.device ? -1 : 1));
}

/** Finds a device by id, or else by label. Throws USAGE. */
function named(devices: Device[], name: string): Device | undefined {
  const isName = (text: unknown): boolean => typeof text === 'string' && text.normalize() === name.normalize();
  const exact = devices.filter(({ device }) => device === name);
  const found = exact.length > 0 ? exact : devices.filter(({ meta, label }) => [label, meta?.['name']].some(isName));
  if (found.length <= 1) return found[0];
  throw new LatticeError('USAGE', `Several devices have that name: ${found.map(({ device }) => device).join(', ')}.`);
}

/** The user's label, or else the name of a device that was renamed at its bridge. */
function labelOf({ label, route, meta }: Device): string | undefined {
  return label ?? (route?.named === route?.from ? undefined : oneLine(String(meta?.['name'] ?? '-'), 60));
}

function expiryText(expiresAt: string | undefined): string {
  if (expiresAt === undefined) return '-';
  const leftMs = Date.parse(expiresAt) - systemClock.wallMs();
  return `${expiresAt.slice(0, 10)}${leftMs < 0 ? ' (expired)' : leftMs <= EXPIRY_WARNING_MS ? ' (expires soon)' : ''}`;
}

function pollCells(poll: PollState | undefined): string[] {
  return [poll?.source ?? '-', poll?.node ?? '-', poll?.error && poll.state !== 'ok' ? oneLine(poll.error, 60) : '-'];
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

/** Whether a device is registered or has published. Queries the gateways only as a last resort. */
export async function isDevice(admin: AccountAdmin, name: string): Promise<boolean> {
  if (admin.directory.users.has(name)) return false;
  if (admin.directory.records.get(name)?.isRemoved === false) return true;
  const retained = await admin.retained([meshTopic(admin.endpoints.site, name, 'meta')]);
  return retained.some(({ size }) => size > 0) || (await devicesOf(admin)).some(({ device }) => device === name);
}

export async function deviceNames(admin: AccountAdmin): Promise<Set<string>> {
  return new Set((await devicesOf(admin)).map(({ device }) => device));
}

/** Throws USAGE, ACCOUNT_NOT_FOUND. */
export async function assertDevice(admin: AccountAdmin, name: string): Promise<void> {
  assertName(name);
  if (!(await isDevice(admin, name)) && !(await withImported(admin)).some(({ device }) => device === name))
    throw await notFound(admin, name);
}

/** Builds the error for an unknown device. Calling `ownName` also prints a warning that suggests the most similar name. */
async function notFound({ endpoints }: AccountAdmin, name: string, site?: string): Promise<LatticeError> {
  await ownName({ data: endpoints.dataDir, site }, name);
  return new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(name)}.`);
}

/** Lists the site's devices. If `only` names a device, the live state of the others may be missing. */
export async function devicesOf({ endpoints, directory }: AccountAdmin, only?: string): Promise<Device[]> {
  const { site, gateways } = endpoints;
  const asked = renamedDevices(endpoints);
  const results = await Promise.allSettled(gateways.map((gateway) => gatewayDevices(endpoints, gateway, only)));
  const lists = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
  if (lists.length === 0 && only === undefined)
    io().stderr.write('No gateway responded: readings and unregistered devices are not shown.\n');
  const oldestFirst = lists.flat().sort((a, b) => (a.lastSeenMs ?? 0) - (b.lastSeenMs ?? 0));
  const live = new Map(oldestFirst.filter((each) => each.site === site).map((each) => [each.device, each]));
  const renamed = await asked;
  const accounts = [...directory.records.keys(), ...directory.lockOuts.keys()];
  const names = new Set([...live.keys(), ...accounts.map((own) => renamed.get(own) ?? own)]);
  return [...names].sort().flatMap((device): Device[] => {
    const own = ownNameIn(renamed, device);
    const record = directory.records.get(own);
    const isRegistered = record?.role === 'device' && !record.isRemoved;
    const seenMs = live.get(device)?.lastSeenMs ?? 0;
    // Hides probes and removed devices, unless the device was seen after its removal (its SD card was flashed again).
    if (isProbe(device) || (record !== undefined && !isRegistered && seenMs <= record.updatedMs)) return [];
    const isLockedOut = (directory.lockOuts.get(own) ?? -1) > Math.max(record?.issue ?? 0, seenMs / 1_000);
    const unregistered = live.get(device)?.input === undefined ? 'derived' : 'none';
    const account = isLockedOut ? 'locked-out' : isRegistered ? 'registered' : unregistered;
    const mark =
      !isRegistered && live.get(device)?.meta?.['manufacturer'] === SIMULATOR && ({ simulated: true } as const);
    const polled = live.get(device)?.meta?.['poll'];
    const poll = isLockedOut || polled === undefined ? undefined : pollStateSchema.safeParse(polled).data;
    const topic = meshTopic(site, own, 'state');
    const expiresMs = certificateExpiryMs(directory, own);
    const expiry = typeof expiresMs === 'number' && { certificateExpiresAt: new Date(expiresMs).toISOString() };
    return [{ site, device, account, topic, metrics: {}, ...live.get(device), ...mark, ...expiry, poll }];
  });
}

/**
 * Lists the site's devices, with values from imported history for those that have never sent a reading. As a shortcut, returns only the
 * device named `wanted` if that device has sent a reading.
 */
export async function withImported(admin: AccountAdmin, wanted?: string): Promise<Device[]> {
  const found = wanted && (await devicesOf(admin, wanted)).find(({ device }) => device === wanted);
  if (found && found.lastSeenMs !== undefined) return [found];
  const { endpoints, directory } = admin;
  const { site } = endpoints;
  const devices = new Map((await devicesOf(admin)).map((each) => [each.device, each]));
  const renamed = await renamedDevices(endpoints);
  const isWanted = (name: string): boolean =>
    devices.get(name)?.lastSeenMs === undefined && !directory.records.get(ownNameIn(renamed, name))?.isRemoved;
  const query = async (text: string): Promise<Series[]> => {
    if (outputOf(endpoints.store).isEmbedded) return queryStore(endpoints, text, STORE_TIMEOUT_MS);
    const target = { ...externalTarget(endpoints.dataDir, endpoints), timeoutMs: STORE_TIMEOUT_MS };
    const reader = createReader(target, { clock: systemClock });
    return Promise.resolve(reader.query?.(text) ?? []).finally(() => reader.close());
  };
  const imported = await importedDevices(query, site, isWanted).catch(() => {
    if (outputOf(endpoints.store).isEmbedded)
      io().stderr.write('The store did not respond: imported devices are not shown.\n');
    return [];
  });
  for (const { device, values: metrics, importedUntilMs } of imported) {
    const known = devices.get(device) ?? { site, device, account: 'none', topic: meshTopic(site, device, 'state') };
    devices.set(device, { ...known, metrics, importedUntilMs });
  }
  return [...devices.values()].sort((a, b) => (a.device < b.device ? -1 : 1));
}

function rowOf(listed: Device): string[] {
  const { device, account, availability = '-', lastSeenMs, importedUntilMs, simulated, liveness } = listed;
  if (importedUntilMs !== undefined)
    return [device, account, availability, `${ago(importedUntilMs, systemClock.wallMs())} (imported, not watched)`];
  const seen = lastSeenMs === undefined ? '-' : ago(lastSeenMs, systemClock.wallMs());
  const mark = liveness === 'away' ? ' (put away)' : liveness === 'silent' && lastSeenMs ? ' (silent)' : '';
  return [device, account, availability, `${seen}${simulated ? ' (simulated)' : ''}${mark}`];
}
