import { io } from '../../../core/base/command/io.ts';
import { ago, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { pasteableText } from '../../../core/base/command/pasteable-command.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { DEVICE_VIEW, type Device, type DeviceFilter, type DevicePage } from '../../../core/operations/device-view.ts';
import type { PollState } from '../../../core/protocol/index.ts';
import { EXPIRY_WARNING_MS } from '../../../core/site/accounts/index.ts';
import { printOtherSites, readView } from '../../clients/device-view.ts';

export interface ListOptions {
  data: string;
  json: boolean;
  site?: string | undefined;
}

export const HEADINGS = ['DEVICE', 'ACCOUNT', 'AVAILABILITY', 'LAST READING'];
const POLL_HEADINGS = ['POLLED FROM', 'BY', 'ERROR'];
const LACKS: Record<DevicePage['lacks'][number], string> = {
  labels: 'Labels and locations are not shown: they need a quorum of gateways.',
  imported: 'The store did not respond: imported devices are not shown.',
};

export async function deviceList(options: ListOptions & DeviceFilter): Promise<number> {
  const { where, state, battery, site, json } = options;
  const isFiltered = (where ?? state ?? battery) !== undefined;
  if (isFiltered && site) throw new LatticeError('USAGE', "A filter applies to this site's devices; omit --site.");
  // A filter shows what a change by the same selector would apply to, and that leaves out imported history.
  const imported = isFiltered ? 'omit' : 'current';
  const query = { where, state, battery, site, imported, all: 'true', brief: String(!json) } as const;
  const { devices, lacks, otherSites = [], replacedLogins = [] } = await readView(options, DEVICE_VIEW.page, { query });
  printLacks(lacks);
  printOtherSites(otherSites);
  for (const device of isFiltered ? [] : replacedLogins)
    io().stderr.write(`A replaced sensor can still log in. To revoke that: lattice device remove ${device}\n`);
  if (json) return printResult(true, devices.map(jsonOf), '');
  const none = isFiltered ? 'No device matches.' : pasteableText('No devices yet. Add one: lattice device add NAME');
  return printResult(false, undefined, devices.length === 0 ? none : deviceTable(devices));
}

export function printLacks(lacks: DevicePage['lacks']): void {
  for (const each of lacks) io().stderr.write(`${LACKS[each]}\n`);
}

/** The fields that `--json` is documented to print. */
export function jsonOf(view: Device): Partial<Device> {
  const { site, device, account, topic, metrics, availability, lastSeenMs, liveness, overdue, silence, meta } = view;
  const { route, input, units, labels, roles, issues, settings, simulated, certificateExpiresAt, poll } = view;
  const { importedUntilMs, label, location, attributes } = view;
  // biome-ignore format: one line for each line above
  return {
    site, device, account, topic, metrics, availability, lastSeenMs, liveness, overdue, silence, meta,
    route, input, units, labels, roles, issues, settings, simulated, certificateExpiresAt, poll,
    importedUntilMs, label, location, attributes,
  };
}

function deviceTable(devices: Device[]): string {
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
  return table(headings, rows);
}

/** The user's label, or else the name of a device that was renamed at its bridge. */
function labelOf({ label, route, name }: Device): string | undefined {
  return label ?? (route?.named === route?.from ? undefined : oneLine(name, 60));
}

export function expiryText(expiresAt: string | undefined): string {
  if (expiresAt === undefined) return '-';
  const leftMs = Date.parse(expiresAt) - systemClock.wallMs();
  return `${expiresAt.slice(0, 10)}${leftMs < 0 ? ' (expired)' : leftMs <= EXPIRY_WARNING_MS ? ' (expires soon)' : ''}`;
}

function pollCells(poll: PollState | undefined): string[] {
  return [poll?.source ?? '-', poll?.node ?? '-', poll?.error && poll.state !== 'ok' ? oneLine(poll.error, 60) : '-'];
}

export function rowOf(listed: Device): string[] {
  const { device, account, availability = '-', lastSeenMs, importedUntilMs, simulated, liveness } = listed;
  if (importedUntilMs !== undefined)
    return [device, account, availability, `${ago(importedUntilMs, systemClock.wallMs())} (imported, not watched)`];
  const seen = lastSeenMs === undefined ? '-' : ago(lastSeenMs, systemClock.wallMs());
  const mark = liveness === 'away' ? ' (put away)' : liveness === 'silent' && lastSeenMs ? ' (silent)' : '';
  return [device, account, availability, `${seen}${simulated ? ' (simulated)' : ''}${mark}`];
}
