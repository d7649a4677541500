import { assertName, certificateExpiryMs, EXPIRY_WARNING_MS } from '../../../core/accounts/index.ts';
import { io } from '../../../core/command/io.ts';
import { ago, oneLine, table } from '../../../core/command/output.ts';
import { pasteableText } from '../../../core/command/pasteable-command.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { queryStore } from '../../../core/local-mesh/store-query.ts';
import type { DeviceFilter } from '../../../core/operations/device-view.ts';
import { DEVICES, isRetired } from '../../../core/operations/devices.ts';
import {
  type Attributes,
  type DeviceLabel,
  isProbe,
  meshTopic,
  type PollState,
  pollStateSchema,
  SIMULATOR,
} from '../../../core/protocol/index.ts';
import { createReader, importedDevices, outputOf, type Series } from '../../../core/store-client/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { AccountAdmin, type AccountOptions } from '../../clients/account-admin.ts';
import { ownName, ownNameIn, renamedDevices } from '../../clients/device-names.ts';
import { externalTarget } from '../../clients/external-store.ts';
import { gatewayDevices, type LiveDevice } from '../../clients/gateway-api.ts';
import { pointToOtherSites } from '../../clients/other-sites.ts';
import { withLabels } from './labels.ts';

export interface Device extends LiveDevice, DeviceLabel {
  /** `derived`: flashed or simulated, with a password derived from the site key and no record. `none`: published by another account. */
  account: 'none' | 'registered' | 'derived' | 'locked-out';
  topic: string;
  /** Last used by `lattice sim`, and not added as a device. */
  simulated?: true;
  /** The time of the last imported reading, for a device with no live readings. */
  importedUntilMs?: number;
  poll?: PollState | undefined;
  attributes?: Attributes | undefined;
  /** When its client certificate expires, in ISO 8601. */
  certificateExpiresAt?: string;
}

export type ListOptions = AccountOptions & { site?: string | undefined };

export const HEADINGS = ['DEVICE', 'ACCOUNT', 'AVAILABILITY', 'LAST READING'];
const POLL_HEADINGS = ['POLLED FROM', 'BY', 'ERROR'];
/** This many names fit in a URL. */
const NAMED_MAX = 200;
export const STORE_TIMEOUT_MS = 3_000;

export function deviceList(options: ListOptions & DeviceFilter): Promise<number> {
  const { where, state, battery } = options;
  const query = (where ?? state ?? battery) === undefined ? undefined : { where, state, battery };
  if (query && options.site) throw new LatticeError('USAGE', "A filter applies to this site's devices; omit --site.");
  return AccountAdmin.run(
    options,
    async (admin) => {
      const others = await ofOtherSite(admin, options);
      if (others) return { json: others, text: table(HEADINGS, others.map(rowOf)) };
      const asked = renamedDevices(admin.endpoints);
      const [all, renamed] = await Promise.all([
        query ? filtered(admin, query) : withLabels(admin.endpoints, withImported(admin), { attributes: 'true' }),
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
      const none = query ? 'No device matches.' : pasteableText('No devices yet. Add one: lattice device add NAME');
      return { json: devices, text: devices.length === 0 ? none : table(headings, rows) };
    },
    {},
  );
}

async function filtered(admin: AccountAdmin, query: DeviceFilter): Promise<Device[]> {
  const labelled = await callGateways(admin.endpoints, DEVICES.list, {
    query: { ...query, all: true },
    timeoutMs: 60_000,
  });
  if (labelled.length === 0) return [];
  const listed = await devicesOf(
    admin,
    labelled.length <= NAMED_MAX ? labelled.map(({ device }) => device) : undefined,
  );
  const settings = new Map(
    labelled.map(({ device, label, location, attributes }) => [device, { label, location, attributes }]),
  );
  return listed.flatMap((each) => (settings.has(each.device) ? { ...each, ...settings.get(each.device) } : []));
}

/**
 * Lists the devices that publish to this site but use another site's name, `site`. Undefined if `site` is unset or is this site's own name.
 * Throws SITE_NOT_FOUND, UNREACHABLE.
 */
export async function ofOtherSite({ endpoints }: AccountAdmin, { site }: ListOptions): Promise<Device[] | undefined> {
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

/** The user's label, or else the name of a device that was renamed at its bridge. */
function labelOf({ label, route, meta }: Device): string | undefined {
  return label ?? (route?.named === route?.from ? undefined : oneLine(String(meta?.['name'] ?? '-'), 60));
}

export function expiryText(expiresAt: string | undefined): string {
  if (expiresAt === undefined) return '-';
  const leftMs = Date.parse(expiresAt) - systemClock.wallMs();
  return `${expiresAt.slice(0, 10)}${leftMs < 0 ? ' (expired)' : leftMs <= EXPIRY_WARNING_MS ? ' (expires soon)' : ''}`;
}

function pollCells(poll: PollState | undefined): string[] {
  return [poll?.source ?? '-', poll?.node ?? '-', poll?.error && poll.state !== 'ok' ? oneLine(poll.error, 60) : '-'];
}

/** Whether a device is registered or has published. Queries the gateways only as a last resort. */
export async function isDevice(admin: AccountAdmin, name: string): Promise<boolean> {
  await admin.load([name]);
  if (admin.directory.users.has(name)) return false;
  if (admin.directory.records.get(name)?.isRemoved === false) return true;
  const retained = await admin.retained([meshTopic(admin.endpoints.site, name, 'meta')]);
  return retained.some(({ size }) => size > 0) || (await devicesOf(admin, name)).length > 0;
}

export async function deviceNames(admin: AccountAdmin): Promise<Set<string>> {
  return new Set((await devicesOf(admin)).map(({ device }) => device));
}

/** Throws USAGE, ACCOUNT_NOT_FOUND. */
export async function assertDevice(admin: AccountAdmin, name: string): Promise<void> {
  assertName(name);
  if (!(await isDevice(admin, name)) && (await withImported(admin, name)).length === 0)
    throw await notFound(admin, name);
}

/** Builds the error for an unknown device. Calling `ownName` also prints a warning that suggests the most similar name. */
export async function notFound({ endpoints }: AccountAdmin, name: string, site?: string): Promise<LatticeError> {
  await ownName({ data: endpoints.dataDir, site }, name);
  return new LatticeError('ACCOUNT_NOT_FOUND', `There is no device named ${JSON.stringify(name)}.`);
}

/** Lists the site's devices, or `only` some, and loads their accounts. */
export async function devicesOf(admin: AccountAdmin, only?: string | string[]): Promise<Device[]> {
  const some = typeof only === 'string' ? [only] : only;
  const { endpoints, directory } = admin;
  const { site, gateways } = endpoints;
  const asked = renamedDevices(endpoints);
  const results = await Promise.allSettled(gateways.map((gateway) => gatewayDevices(endpoints, gateway, some?.join())));
  const lists = results.filter((result) => result.status === 'fulfilled').map(({ value }) => value);
  if (lists.length === 0) io().stderr.write('No gateway responded: readings and unregistered devices are not shown.\n');
  const oldestFirst = lists.flat().sort((a, b) => (a.lastSeenMs ?? 0) - (b.lastSeenMs ?? 0));
  const live = new Map(oldestFirst.filter((each) => each.site === site).map((each) => [each.device, each]));
  const renamed = await asked;
  await admin.load(some?.map((device) => ownNameIn(renamed, device)));
  const accounts = [...directory.records.keys(), ...directory.lockOuts.keys()];
  const names = new Set([...live.keys(), ...accounts.map((own) => renamed.get(own) ?? own)]);
  return [...names].sort().flatMap((device): Device[] => {
    if (some?.includes(device) === false) return [];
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

/** Like `devicesOf`, with values from imported history for those that have never sent a reading. */
export async function withImported(admin: AccountAdmin, only?: string): Promise<Device[]> {
  const found = await devicesOf(admin, only);
  if (only !== undefined && found[0]?.lastSeenMs !== undefined) return found;
  const { endpoints, directory } = admin;
  const { site } = endpoints;
  const devices = new Map(found.map((each) => [each.device, each]));
  const renamed = await renamedDevices(endpoints);
  const isWanted = (name: string): boolean =>
    devices.get(name)?.lastSeenMs === undefined && !directory.records.get(ownNameIn(renamed, name))?.isRemoved;
  const query = async (text: string): Promise<Series[]> => {
    if (outputOf(endpoints.store).isEmbedded) return queryStore(endpoints, text, STORE_TIMEOUT_MS);
    const target = { ...externalTarget(endpoints.dataDir, endpoints), timeoutMs: STORE_TIMEOUT_MS };
    const reader = createReader(target, { clock: systemClock });
    return Promise.resolve(reader.query?.(text) ?? []).finally(() => reader.close());
  };
  const imported = await importedDevices(query, site, isWanted, only === undefined ? undefined : [only]).catch(() => {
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

export function rowOf(listed: Device): string[] {
  const { device, account, availability = '-', lastSeenMs, importedUntilMs, simulated, liveness } = listed;
  if (importedUntilMs !== undefined)
    return [device, account, availability, `${ago(importedUntilMs, systemClock.wallMs())} (imported, not watched)`];
  const seen = lastSeenMs === undefined ? '-' : ago(lastSeenMs, systemClock.wallMs());
  const mark = liveness === 'away' ? ' (put away)' : liveness === 'silent' && lastSeenMs ? ' (silent)' : '';
  return [device, account, availability, `${seen}${simulated ? ' (simulated)' : ''}${mark}`];
}
