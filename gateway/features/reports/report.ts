import type { Scope, Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { union } from '../../../core/base/time/index.ts';
import {
  clipped,
  counterOf,
  HEADER_FIELDS,
  hasReadings,
  nearNames,
  type Source,
  sourceWithin,
  type TimeRange,
  timeRangeOf,
} from '../../../core/history/index.ts';
import { addMonths, type Limit, monthAt, type Report } from '../../../core/history/report/index.ts';
import type { ReportRequest } from '../../../core/operations/reports.ts';
import { amountAs, amountOf } from '../../../core/protocol/amounts.ts';
import { isRawField, rolesOf, storedName } from '../../../core/protocol/index.ts';
import { displayUnit, markedUnit } from '../../../core/protocol/units/index.ts';
import { metricLabel } from '../../../core/protocol/wording/words.ts';
import { factsOf, openSource, type Records, type SiteView } from '../../history/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { isErrorValue, measuredBy } from '../alerts/core/index.ts';
import { deviceLog } from '../alerts/index.ts';
import { siteViewOf } from '../export/site-view.ts';
import { notesOf } from '../notes/feature.ts';
import { changesOf, logsOf, namingOf } from './index.ts';
import { rulesOf } from './limits.ts';
import { meterSections } from './meters.ts';
import { sectionOf } from './section.ts';

const UNKNOWN = 'The alert rules are unknown for some of these readings. To check them, give your own limits.';
const SECTIONS_MAX = 12;

export const REPORT_NEEDS = [
  'alerts',
  'authenticator',
  'collections',
  'connected',
  'decoding',
  'devices',
  'fleet',
  'settings',
  'state',
  'store',
] as const;
type Given = Needs<(typeof REPORT_NEEDS)[number]>;

/** Throws USAGE, SETTINGS_NOT_LOADED, or the error of the store or the KV store. */
export async function reportOf(site: Given, request: ReportRequest, scope?: Scope, sees?: Sees): Promise<Report> {
  const { config, clock, devices, settings } = site;
  if (settings.state === 'unloaded') throw new LatticeError('SETTINGS_NOT_LOADED', 'The time zone is not known yet.');
  const view = await siteViewOf(site, request.site, scope, sees);
  const isOwn = view.site === config.site;
  const nowMs = Math.floor(clock.wallMs());
  const { device, month = addMonths(monthAt(nowMs, view.timeZone), -1) } = request;
  const then = { ...view, ...view.asOf?.(timeRangeOf({ from: month }, view.timeZone, nowMs).fromMs, device) };
  const { timeZone } = then;
  const whole = timeRangeOf({ from: month, to: addMonths(month, 1) }, timeZone, nowMs);
  if (whole.fromMs >= nowMs) refuse(`The month ${month} has not begun.`);
  const range = { device, fromMs: whole.fromMs, toMs: Math.min(whole.toMs, nowMs) };
  await devices.labels.load();
  const { label = device, location } = then.labelOf(device) ?? view.labelOf(device) ?? {};
  const isMoving = site.fleet.edits.unfinished.some((edit) => edit.kind !== 'delete' && edit.to === device);
  const { source, readers } = openSource(view);
  try {
    const asked = { ...request, units: request.units ?? settings.current.units };
    const { measured, counters } = await metricsOf(then, source, asked);
    const metrics = await partsOf(then, source, asked, range, measured);
    const { meters, warnings: ofMeters } = await meterSections(
      view,
      asked,
      counters.map(({ field }) => field),
      month,
    );
    const records = view.records ?? (await ownRecords(site, range, sees));
    const rules = rulesOf(records.pasts(range), range, view.device(device));
    // Describes an audited deletion of a metric that is not in this report. A user with restricted access is not shown the metric's name,
    // since one deletion can cover several devices, and the metric may belong to a hidden one.
    const otherMetric = request.metric
      ? undefined
      : (name: string) => `readings of ${view.sees ? 'another metric' : name}`;
    const { caveat, units, ...logs } = await logsOf(records, {
      ...range,
      timeZone,
      metrics: request.metric ? metrics : [...metrics, ...counters],
      otherMetric,
    });
    const entries = rules.silences();
    const sections: Report['sections'] = [];
    for (const metric of metrics) {
      const series = { ...range, ...metric };
      const unitSetMs = units.findLast((each) => each.metric === metric.field)?.atMs;
      const ofRules = rules.limitsOf(series, (view.asOf?.(series.fromMs, device) ?? view).device(device), unitSetMs);
      const limits = limitsOf(request, metric.unit, ofRules.limits);
      const views = [series.fromMs, series.toMs - 1].map((atMs) => ({ ...view, ...view.asOf?.(atMs, device) }));
      const measure = measuredBy(metric.field, views[1]?.device(device));
      const calibrations = views.map((each) => each.setting(device, metric.field) ?? {});
      const isError = (value: number, trusted?: number): boolean =>
        calibrations.some(({ scale = 1, offset = 0 }) =>
          isErrorValue(measure, value, (value - offset) / scale, trusted),
        );
      const section = await sectionOf({ ...series, limits, isError }, { source: metric.source, timeZone, nowMs });
      const isGiven = request.min !== undefined && request.max !== undefined;
      // Warns of unknown alert limits only for periods with readings. The days before a site was installed thus cause no warning.
      const unknownLimits = ofRules.unknown.filter(
        ([from, to]) => !isGiven && section.bands.some((band) => band.fromMs < to && band.toMs > from),
      );
      sections.push({ ...section, ...(unknownLimits.length > 0 && { unknownLimits }) });
      entries.push(...ofRules.changes);
    }
    const doubt = sections.some((each) => each.unknownLimits) ? UNKNOWN : undefined;
    const warnings = [view, ...readers].flatMap(({ warnings = [] }) => [...warnings]);
    const isMeter = request.metric !== undefined && meters.length > 0;
    if (doubt && !isMeter && (request.min ?? request.max) === undefined) warnings.push(doubt);
    if (caveat) warnings.push(caveat);
    if (isOwn && isMoving) warnings.push('This history is still being renamed or merged, so readings may be missing.');
    if (nowMs < whole.toMs) warnings.push('The month is not over yet.');
    return {
      site: view.site,
      ...(!isOwn && { hub: config.site }),
      ...range,
      label,
      // The device's location at the end of the month. A user with restricted access gets the present location instead, since the earlier
      // one may be hidden from them.
      location: rules.place && !view.sees ? rules.place.location : location,
      month,
      timeZone,
      createdAtMs: nowMs,
      sections,
      ...(meters.length > 0 && { meters }),
      ...logs,
      rules: {
        entries: entries.sort((a, b) => a.atMs - b.atMs),
        caveat: caveat ?? (doubt && 'This list may be incomplete.'),
      },
      warnings: [...new Set([...warnings, ...ofMeters])],
    };
  } finally {
    for (const reader of readers) reader.close();
  }
}

/** Lists each metric once per era (a period with one unit and kind) that has readings in the range, since a section has one unit. */
async function partsOf(view: SiteView, source: Source, request: ReportRequest, range: TimeRange, metrics: Metric[]) {
  const [{ device }, parts] = [request, [] as (Metric & Partial<TimeRange> & { source: Source })[]];
  for (const metric of metrics) {
    const [{ field }, eras] = [metric, [] as TimeRange[]];
    for (const era of view.erasOf?.(device, field) ?? [])
      if (await hasReadings(source, { ...clipped(range, era), device, field })) eras.push(era);
    if (eras.length === 0) parts.push({ ...metric, source });
    for (const [at, era] of eras.entries()) {
      const then = { ...view, ...view.asOf?.(clipped(range, era).fromMs, device) };
      const [own = metric] = (await metricsOf(then, source, { ...request, metric: field })).measured;
      const [fromMs, toMs] = [(at === 0 ? range : era).fromMs, eras[at + 1]?.fromMs ?? range.toMs];
      parts.push({ ...own, fromMs, toMs, source: sourceWithin(source, era) });
    }
  }
  return parts;
}
type Metric = Awaited<ReturnType<typeof metricsOf>>['measured'][number];

/** The named metric, or else the device's measurements, temperatures first, and its counters. A hidden device is refused like an unknown one. */
async function metricsOf(view: SiteView, source: Source, { device, metric: typed, min, max, units }: ReportRequest) {
  const { sees, setting, hasRole } = view;
  const numeric = [...(await source.fields(device))].flatMap(([field, isNumeric]) =>
    isNumeric && !HEADER_FIELDS.has(field) && !isRawField(field) && sees?.(device, field) !== false ? field : [],
  );
  if (numeric.length === 0)
    refuse(`No readings of ${device} are stored.${sees ? '' : nearNames(device, await source.devices())}`);
  const metric = typed && storedName(typed, numeric);
  const entry = view.device(device);
  const describe = (_device: string, field: string) => factsOf(field, entry, setting(device, field));
  const roles = rolesOf({ ...Object.fromEntries(numeric.map((field) => [field, 0])), ...entry?.metrics }, entry?.roles);
  const isMeasured = (field: string): boolean =>
    !['state', 'diagnostic'].includes(roles[field] ?? '') && !counterOf({ describe }, device, field);
  const fields = numeric.filter((field) => (metric === undefined ? isMeasured(field) : field === metric)).sort();
  const choice = `Choose one metric of ${device} with --metric: ${numeric.join(', ')}.`;
  const counters = numeric.filter(
    (field) => (metric ?? field) === field && counterOf({ describe, hasRole }, device, field),
  );
  if (fields.length + counters.length === 0 || fields.length > SECTIONS_MAX) refuse(choice);
  if (fields.length !== 1 && (min ?? max) !== undefined) refuse(`A limit belongs to one metric. ${choice}`);
  fields.sort((a, b) => Number(/temp/i.test(b)) - Number(/temp/i.test(a)));
  const described = (field: string) => ({
    field,
    label: setting(device, field)?.label ?? metricLabel(field),
    unit: displayUnit(units ?? 'metric', field, markedUnit(field, entry) ?? describe(device, field).unit),
  });
  return { measured: fields.map(described), counters: counters.map(described) };
}

/** The limits to check. The request's `max` replaces the rules' upper limits, and its `min` replaces their lower limits. */
function limitsOf(request: ReportRequest, { symbol, store }: Metric['unit'], ofRules: Limit[] = []): Limit[] {
  const [min, max] = [request.min, request.max].map((typed) =>
    typeof typed === 'string'
      ? (amountAs(amountOf(typed)!, symbol) ?? refuse(`${typed} is no limit for this metric.`))
      : typed,
  );
  if (min !== undefined && max !== undefined && min >= max) refuse('The lower limit must be below the upper limit.');
  return Object.entries({ '>': max, '<': min }).flatMap(([operator, given]) =>
    given === undefined ? ofRules.filter((each) => each.operator[0] === operator) : { operator, value: store(given) },
  );
}

async function ownRecords(site: Given, range: TimeRange & { device: string }, sees?: Sees): Promise<Records> {
  const past = await site.alerts()?.ofDevice(range, site.fleet.edits.edits, sees);
  const pasts = past ? [{ ...past, ...range }] : [];
  const events = rulesOf(pasts, range, site.devices.entry(range.device)).covered(past?.events ?? []);
  const named = events
    .flatMap(({ notification: sent }) => (sent.devices.length > 0 ? sent : []))
    .sort((a, b) => a.atMs - b.atMs);
  return {
    pasts: () => pasts,
    notes: (query) => notesOf(site).list(query),
    history(subject) {
      const naming = namingOf(subject.device, site.fleet.names, site.fleet.edits.edits);
      const changes = changesOf(past?.acts ?? [], {
        ...subject,
        ...naming,
        site: site.config.site,
        wasFiring: (rule, atMs) =>
          named.findLast((sent) => sent.rule === rule && sent.atMs <= atMs)?.state === 'firing',
      });
      // A user with a scope gets no acknowledgements from the audit log, since it does not say whether a rule read a hidden device.
      const acks = sees ? [] : changes.acks;
      // Without any alert history, the whole period counts as lost.
      const lost = past?.lost ?? [[0, Number.POSITIVE_INFINITY]];
      const gaps = union(lost, past?.gaps ?? []);
      return { ...changes, acks, events: deviceLog(past?.rules ?? [], events), gaps, lost };
    },
  };
}

function refuse(reason: string): never {
  throw new LatticeError('USAGE', reason);
}
