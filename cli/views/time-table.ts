import { count, shortDuration, signed, table } from '../../core/base/command/output.ts';
import { type ClockRow, clockRows, masterOf, type TimeReferenceStatus } from '../../core/protocol/index.ts';
import type { ClockSample, MeshNow } from '../clients/mesh-clocks.ts';

const HEADINGS = ['GATEWAY', 'ROLE', 'KIND', 'BEHIND', '±', 'PPM', 'RTT', 'SAMPLES', 'VERDICT', 'REJECTED'] as const;

export function timeText(asked: readonly ClockSample[], now: MeshNow | undefined): string {
  const rows = new Map(clockRows(asked).map((row) => [row.id, cellsOf(row)]));
  return [
    nowLine(asked, now),
    ...pinnedLines(asked),
    ...referenceLines(masterOf(asked)?.time.reference),
    '',
    table(
      HEADINGS,
      asked.map(({ id, failure }) => rows.get(id) ?? [id, 'DOWN', failure ?? '']),
    ),
  ].join('\n');
}

function nowLine(asked: readonly ClockSample[], now: MeshNow | undefined): string {
  const master = masterOf(asked);
  const by = master === undefined ? 'no master' : `${master.id} is the master, term ${master.time.term}`;
  const round = master === undefined ? '' : `, round ${count(master.time.round)}`;
  if (now === undefined) return `Mesh time  unknown (${by}${round})`;
  const shown = new Date(now.ms).toISOString();
  return `Mesh time  ${shown} ± ${shortDuration(now.uncertaintyMs)}, ${now.kind} (${by}${round})`;
}

function pinnedLines(clocks: Parameters<typeof clockRows>[0]): string[] {
  const text = clockRows(clocks).find(({ pinned }) => pinned !== undefined)?.pinned;
  return text === undefined ? [] : [`${text}.`];
}

function referenceLines(reference: TimeReferenceStatus | null | undefined): string[] {
  if (reference === undefined) return [];
  if (reference === null) return ['Reference  unrecognised format'];
  const { kind, stratum, lastSample, fault, servers } = reference;
  const parts = [
    kind,
    ...(stratum === undefined ? [] : [`stratum ${stratum}`]),
    ...(lastSample === undefined ? [] : [`${lastSample.source} ± ${shortDuration(lastSample.uncertaintyMs)}`]),
  ];
  return [
    `Reference  ${parts.join(', ')}`,
    ...(fault === undefined ? [] : [`           ${fault.code}: ${fault.detail}`]),
    ...servers.map((server) => `           ${serverText(server)}`),
  ];
}

function serverText({
  name,
  status,
  stratum,
  offsetMs,
  delayMs,
  rootDistanceMs,
  trouble,
}: TimeReferenceStatus['servers'][number]): string {
  return [
    `${name} ${status}`,
    ...(stratum === undefined ? [] : [`stratum ${stratum}`]),
    ...(offsetMs === undefined ? [] : [`offset ${signed(offsetMs, shortDuration)}`]),
    ...(rootDistanceMs === undefined ? [] : [`± ${shortDuration(rootDistanceMs)}`]),
    ...(delayMs === undefined ? [] : [`round trip ${shortDuration(delayMs)}`]),
    ...(trouble === undefined ? [] : [trouble]),
  ].join(', ');
}

function cellsOf(row: ClockRow): string[] {
  const { id, isMaster, kind, behindMs, uncertaintyMs, frequencyPpm, roundTripMsMin, path, samples, verdict } = row;
  const alarm = row.isAlarmed ? ' ALARM' : '';
  const roundTrip = roundTripMsMin === undefined ? '–' : shortDuration(roundTripMsMin);
  return [
    id,
    isMaster ? 'master' : 'member',
    kind === 'none' ? 'NONE' : kind,
    kind === 'none' ? '–' : signed(behindMs, shortDuration),
    `${uncertaintyMs === undefined ? '–' : shortDuration(uncertaintyMs)}${alarm}`,
    signed(frequencyPpm, (ppm) => ppm.toFixed(2)),
    path === undefined ? roundTrip : `${roundTrip} ${path}`,
    samples === undefined ? '–' : count(samples),
    verdict === 'apart' ? 'OUTLIER' : (verdict ?? '–'),
    Object.entries(row.refused)
      .map(([reason, times]) => `${reason} ${count(times)}`)
      .join(', '),
  ];
}

/** One line per gateway for `status`; undefined if no gateway synchronizes its clock. */
export function clockLines(clocks: Parameters<typeof clockRows>[0]): string | undefined {
  const rows = clockRows(clocks);
  if (rows.length === 0) return undefined;
  const cells = rows.map((row) => cellsOf(row).slice(0, 5));
  return [table(['CLOCK', 'ROLE', 'KIND', 'BEHIND', '±'], cells), ...pinnedLines(clocks)].join('\n');
}
