import type { Span } from '../../../core/base/time/index.ts';
import { ALL_TIME } from '../../../core/history/index.ts';
import { type Log, type LogEntry, minuteAt } from '../../../core/history/report/index.ts';
import type { DeviceNames, Edit } from '../../edits/index.ts';
import type { DeviceMonth, Records } from '../../history/index.ts';

/**
 * Acknowledging an alert is recorded in both the audit log and the alert history. Two such entries by one user count as the same
 * acknowledgement if they are less than this far apart.
 */
const SAME_ACK_MS = 10_000;

export function namingOf(device: string, names: DeviceNames, edits: readonly Edit[]) {
  const newestFirst = edits.filter((edit) => edit.kind !== 'delete').reverse();
  const namesAt = (atMs: number): string[] => {
    const found = new Set([device]);
    for (const move of newestFirst) if (atMs < move.atMs) found[found.has(move.to) ? 'add' : 'delete'](move.from);
    return [...found];
  };
  return { ownName: names.ownName(device), namesAt };
}

/** A monthly record's lists of alerts, changes and notes. `caveat` applies to all three, and to the record's alert limits. */
export async function logsOf(records: Records, subject: DeviceMonth) {
  const { device, fromMs, toMs, timeZone } = subject;
  const { events, acks, entries: changes, lost, units, gaps, caveat } = records.history(subject);
  const notes = (await records.notes({ device, fromMs, toMs })).map(({ atMs, text, by }) => ({ atMs, text, by }));
  const reach = ([from, to]: Span): string => {
    if (from > 0)
      return `has a gap from ${minuteAt(from, timeZone)} until ${to < ALL_TIME.toMs ? minuteAt(to, timeZone) : 'now'}`;
    return to < ALL_TIME.toMs ? `reaches back only to ${minuteAt(to, timeZone)}` : 'cannot be read';
  };
  const log = (name: string, entries: LogEntry[], missing: Span[]): Log => {
    const reaches = missing
      .filter(([from, to]) => to > fromMs && from < toMs)
      .map(reach)
      .join(' and ');
    const text = `${caveat ?? ''} ${reaches && `The ${name} ${reaches}, so this list may be incomplete.`}`.trim();
    return text ? { entries, caveat: text } : { entries };
  };
  // Fills gaps in the alert history with acknowledgements from the audit log, which is kept for longer.
  const older = acks
    .filter(({ atMs }) => gaps.some(([from, to]) => from <= atMs && atMs < to))
    .filter(({ atMs, by }) => !events.some((event) => event.by === by && Math.abs(event.atMs - atMs) < SAME_ACK_MS));
  const alerts = older.concat(events).sort((a, b) => a.atMs - b.atMs);
  return {
    alerts: log('full alert history', alerts, gaps),
    changes: log('audit log', changes, lost),
    notes: log('', notes, []),
    units,
    caveat,
  };
}
