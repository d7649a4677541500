import { ALL_TIME, matchesPattern, type TimeRange, timeRangeOf } from '../../../core/history/index.ts';
import { type LogEntry, minuteAt } from '../../../core/history/report/index.ts';
import type { DeleteRequest } from '../../../core/operations/edits.ts';
import type { MetricChange } from '../../../core/protocol/index.ts';
import type { DisplayUnit } from '../../../core/protocol/units/index.ts';
import type { AuditEntry } from '../../cluster/audit-log/index.ts';
import type { Subject } from '../../history/index.ts';

type Act = Pick<AuditEntry, 'sequence' | 'atMs' | 'author' | 'act'> & { details: Record<string, unknown> };
type DesiredChange = { site: string; device: string; settings: object };

/**
 * Finds the audit log entries that affect the device and month in `subject`: all calibrations made before the month ended, and deletions of
 * the month's readings made at any time. The result's `units` lists each change of a metric's unit since the month began.
 */
export function changesOf(acts: Act[], subject: Subject) {
  const found = new Map<unknown, LogEntry>();
  const acks: LogEntry[] = [];
  const units: { metric: string; unit: string; atMs: number }[] = [];
  for (const entry of acts) {
    const { sequence, atMs, act, details, author } = entry;
    const failed = act.endsWith('.failed') && found.get(details['sequence']);
    if (failed) failed.text += ' (this request failed, and may have had no effect)';
    const text =
      act === 'data.delete' ? deletionText(entry, subject) : atMs < subject.toMs && changeText(entry, subject);
    const { by = author, name = '', device = '*', comment, metric = '', unit } = details as Record<string, string>;
    if (text) found.set(sequence, { atMs, text, by });
    if (act === 'metric.set' && unit !== undefined && subject.namesAt(atMs).includes(device))
      if ((units.findLast((each) => each.metric === metric)?.unit || '') !== (unit || ''))
        units.push({ metric, unit, atMs });
    if (act !== 'alert.ack' || atMs < subject.fromMs || atMs >= subject.toMs) continue;
    const isMeant = !device.includes('*') || subject.wasFiring?.(name, atMs);
    if (isMeant && subject.namesAt(atMs).some((each) => matchesPattern(device, each)))
      acks.push({ atMs, by, text: `“${name}” acknowledged${comment ? `: ${comment}` : ''}` });
  }
  return { entries: [...found.values()], acks, units: units.filter(({ atMs }) => atMs > subject.fromMs) };
}

function changeText({ act, details, atMs }: Act, subject: Subject): string | false {
  const isOwn = (name: unknown): boolean => subject.namesAt(atMs).includes(String(name));
  if (act === 'device.merge') return [details['device'], details['to']].some(isOwn) && 'The sensor was replaced';
  if (act === 'fleet.desired.set') {
    const sent = ((details['changes'] ?? []) as DesiredChange[])
      .filter(({ site, device }) => site === subject.site && device === subject.ownName)
      .flatMap(({ settings }) => Object.entries(settings ?? {}).filter(([name]) => /^calibration\b/i.test(name)));
    return sent.length > 0 && `Sent to the device, in its own units: ${JSON.stringify(Object.fromEntries(sent))}`;
  }
  const metric = subject.metrics.find(({ field }) => field === details['metric']);
  if (metric === undefined || !act.startsWith('metric.') || !isOwn(details['device'])) return false;
  const { label, unit } = metric;
  if (act !== 'metric.set') return `${label}: formula ${act === 'metric.add' ? 'set' : 'removed'}`;
  const { scale, offset, min, max } = details as MetricChange;
  const parts = [
    ...settingText('factor', scale, { field: Number, symbol: '' }),
    ...settingText('offset', offset, unit.difference),
    ...settingText('lowest valid value', min, unit),
    ...settingText('highest valid value', max, unit),
  ];
  return parts.length > 0 && `${label} calibrated: ${parts.join(', ')}`;
}

function settingText(name: string, value: number | null | undefined, unit: Pick<DisplayUnit, 'field' | 'symbol'>) {
  if (value === undefined) return [];
  return [value === null ? `no ${name}` : `${name} ${unit.field(value)} ${unit.symbol}`.trim()];
}

export function deletedRange({ details, atMs }: Pick<Act, 'details' | 'atMs'>, timeZone: string): TimeRange {
  const request = details as Partial<DeleteRequest> & { range?: TimeRange };
  // If the audit entry has no `range`, the `from` and `to` that the user entered are parsed again.
  const typed = (end: 'from' | 'to'): TimeRange => timeRangeOf({ [end]: request[end] }, timeZone, atMs);
  return request.range ?? { fromMs: typed('from').fromMs, toMs: Math.min(typed('to').toMs, atMs) };
}

function deletionText({ details, atMs }: Act, subject: Subject): string | false {
  const request = details as Partial<DeleteRequest>;
  const selects = (name: string, patterns = ['*']): boolean => patterns.some((each) => matchesPattern(each, name));
  if (!subject.namesAt(atMs).some((name) => selects(name, request.device))) return false;
  const { fromMs, toMs } = deletedRange({ details, atMs }, subject.timeZone);
  const what = subject.metrics
    .filter(({ field }) => selects(field, request.metric))
    .map(({ label, unit }) => {
      const only = (['value', 'above', 'below'] as const).flatMap((key) => settingText(key, request[key], unit));
      return `${label} ${only.join(' or ')}`.trim();
    });
  const others = request.metric?.filter((pattern) => !subject.metrics.some(({ field }) => selects(field, [pattern])));
  if (subject.otherMetric) what.push(...new Set(others?.map(subject.otherMetric)));
  if (what.length === 0 || toMs <= subject.fromMs || fromMs >= subject.toMs) return false;
  const from = fromMs === ALL_TIME.fromMs ? 'the beginning' : minuteAt(fromMs, subject.timeZone);
  return `Deleted: ${what.join(', ')}, from ${from} until ${minuteAt(toMs, subject.timeZone)}`;
}
