import { ago, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { pasteableText } from '../../../core/base/command/pasteable-command.ts';
import { codeOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { DEVICE_VIEW, type Device, type DeviceDetails } from '../../../core/operations/device-view.ts';
import { silenceText } from '../../../core/protocol/liveness/words.ts';
import { readView } from '../../clients/device-view.ts';
import { settingText } from '../../views/metric-setting.ts';
import { pollingLines } from '../../views/polling.ts';
import { originTable } from '../../views/profile.ts';
import { unreadTable } from '../../views/unread-topics.ts';
import { valueRows } from '../../views/value-rows.ts';
import { expiryText, HEADINGS, jsonOf, type ListOptions, printLacks, rowOf } from './list.ts';

const UNWATCHED =
  'No alert watches values that are imported or written directly to the store. For live readings: lattice device add NAME --kind influxdb';

export async function deviceShow(name: string, options: ListOptions): Promise<number> {
  const query = { name, site: options.site };
  const details = await readView(options, DEVICE_VIEW.details, { query }).catch(async (error: unknown) => {
    if (codeOf(error) === 'ACCOUNT_NOT_FOUND') await suggestNames(name, options);
    throw error;
  });
  const { device, unread, oversized, profiles, origins } = details;
  printLacks(details.lacks);
  const nowMs = systemClock.wallMs();
  const sections = [
    table([...HEADINGS, 'TOPIC'], [[...rowOf(device), device.input ? `(${device.input} input)` : device.topic]]),
    details.isUnwatched && UNWATCHED,
    device.overdue && oneLine(`No longer arriving: ${device.overdue.join(', ')}.`, 300),
    device.certificateExpiresAt && `Its client certificate is valid until ${expiryText(device.certificateExpiresAt)}.`,
    device.silence && silenceText(device.silence),
    device.poll && pollingLines(device.poll, nowMs).join('\n'),
    ...detailsOf(device).map(([headings, rows]) => rows.length > 0 && table(headings, rows)),
    profiles && originTable(details),
    details.assumedUnits.length > 0 && assumedUnitsNote(details),
    unread.length > 0 && unreadTable({ unread, omitted: 0 }),
    ...oversized.map(({ atMs, reason }) => oneLine(`${ago(atMs, nowMs)}: ${reason}`, 600)),
  ];
  const json = {
    ...jsonOf(device),
    ...(profiles && { profiles, origins }),
    ...(unread.length > 0 && { unread }),
    ...(oversized.length > 0 && { oversized }),
  };
  return printResult(options.json, json, sections.filter(Boolean).join('\n\n'));
}

/** Prints the most similar names, and the other sites whose devices report here. */
async function suggestNames(name: string, options: ListOptions): Promise<void> {
  await (await import('../../clients/device-names.ts')).ownName(options, name);
  await (await import('../../clients/other-sites.ts')).pointToOtherSites(options);
}

function assumedUnitsNote({ device: { device }, assumedUnits }: DeviceDetails): string {
  const unknown = assumedUnits.flatMap(({ metric, unit }) => (unit ? [] : metric)).join(', ');
  const guessed = assumedUnits.flatMap(({ metric, unit }) => (unit ? `${metric} in ${unit}` : [])).join(', ');
  const notes = [unknown && `Unknown units: ${unknown}.`, guessed && `Units guessed from the name: ${guessed}.`];
  const step = pasteableText(`To correct or confirm one: lattice metric set ${device} METRIC --sent-in UNIT`);
  return `${oneLine(notes.join(' ').trim(), 500)}\n${step}`;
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
