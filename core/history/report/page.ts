import { escapeHtml } from '../../base/bytes/index.ts';
import { minus, type Span } from '../../base/time/spans.ts';
import { HOUR_MS } from '../../base/time/units.ts';
import { utcOffsetMs } from '../../base/time/zones.ts';
import { metricOf } from '../../protocol/index.ts';
import type { TimeRange } from '../index.ts';
import { minuteAt, monthName } from './calendar.ts';
import { chartOf } from './chart.ts';
import { meterFindings, meterTable } from './meter.ts';
import type { CheckedLimit, Log, MeterSection, Report, Section } from './types.ts';

export const SIDES: Record<string, string> = { '>': 'Above', '>=': 'At or above', '<': 'Below', '<=': 'At or below' };
const OWN_LIMITS =
  'A rule applies only from when it is added. To check all readings, enter limits under Monthly record, or give --metric with --min or --max.';
const METHOD =
  'Means are weighted by time; ≈ marks an estimate. An excursion lasts from the first reading beyond a limit to the first one ' +
  'within it, and is cut where the month or the limit begins or ends; next to a gap, its true length is unknown. A gap is a pause of over 5 minutes and 3.5 times the usual one, or ' +
  'an unusual one of over 2 hours; it starts when the next reading was due. Lattice made this record from stored readings. It is not a certificate.';

export const REPORT_STYLE = `
@page { margin: 14mm; @bottom-right { content: "Page " counter(page) " of " counter(pages); font: 8pt sans-serif } }
body { font: 14px/1.35 system-ui, sans-serif; color: #111; background: #fff; max-width: 52rem; margin: auto; padding: 12px }
h1, h2, h3 { margin: 1em 0 0.3em; break-after: avoid }
h1, h2, h3, p, td { overflow-wrap: anywhere }
p { margin: 0.3em 0 }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums }
th, td { text-align: left; vertical-align: top; padding: 1px 6px 1px 0; border-bottom: 1px solid #ccc }
td:first-child, td:last-child { min-width: 6.5em }
.meter td { overflow-wrap: normal }
h3 + .small { break-after: avoid }
tr, svg { break-inside: avoid }
nav > * { font: inherit; display: inline-block; padding: 10px }
.small { font-size: 0.85em; color: #444 }
.caveat { border-left: 3px solid #a15c00; padding-left: 8px }
@media (max-width: 30rem) { table { font-size: 11px } }
@media print { body { font: 9pt/1.2 sans-serif; padding: 0 } nav { display: none } section + section { break-before: page } }`;

export const reportTitle = ({ label, month, site, hub }: Report): string =>
  `${hub ? `${site}, ` : ''}${label}: record for ${monthName(month)}`;
export const reportFileName = ({ device, month, site, hub }: Report): string =>
  `${(hub ? `${site}-${device}` : device).replace(/[^\w.-]/g, '_')}-${month}.html`;

const tag = (name: string, text: string, attributes = ''): string =>
  `<${name}${attributes}>${escapeHtml(text)}</${name}>`;
const caveat = (text: string): string => tag('p', text, ' class="caveat"');
const counted = (count: number, noun: string, totalMs: number, isEstimated = false): string =>
  count === 0
    ? `no ${noun}s found`
    : `${count} ${noun}${count === 1 ? '' : 's'}, ${isEstimated ? 'up to ' : ''}${durationText(totalMs)} in all`;
const limitText = ({ operator, value, during }: CheckedLimit, unit: string): string =>
  `${SIDES[operator]} ${value} ${unit}`.trim() + (during ? ' (part of the month)' : '');

/** A page that needs no other file and no script. `toolbar` is HTML. */
export function reportHtml(report: Report, toolbar = ''): string {
  const { site, device, location, timeZone, createdAtMs } = report;
  const facts = `${location ? `${location}. ` : ''}Device ${device} of the site ${site}. Times are in ${timeZone}.`;
  const notes = report.notes.entries.map((note, at) => ({ ...note, text: `[${at + 1}] ${note.text}` }));
  return `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
${tag('title', reportTitle(report))}<style>${REPORT_STYLE}</style>${toolbar}<main>${tag('h1', reportTitle(report))}
${tag('p', `${facts} Created ${minuteAt(createdAtMs, timeZone)}.`)}${report.warnings.map(caveat).join('')}
${sectionsOf(report)
  .map((section) => sectionHtml(section, report))
  .join('\n')}${report.meters?.map((meter) => meterHtml(meter, timeZone)).join('\n') ?? ''}
${logHtml('Limit changes and silences', report.rules, timeZone)}
${logHtml('Alerts and acknowledgements', report.alerts, timeZone)}
${logHtml('Calibrations and deletions', report.changes, timeZone)}
${logHtml('Notes', { ...report.notes, entries: notes }, timeZone)}
<h2>How to read this record</h2>${tag('p', METHOD, ' class="small"')}</main></html>\n`;
}

/** The findings in a few lines, for an e-mail or a terminal. */
export function reportSummary(report: Report): string[] {
  const lines = sectionsOf(report).map((section) =>
    [`${section.label}.`, findingsOf(section, report), ...section.caveats].join(' '),
  );
  const meters = report.meters?.map((meter) => `${meter.label}. ${meterFindings(meter)}`) ?? [];
  return [reportTitle(report), ...report.warnings, ...lines, ...meters];
}

/**
 * The sections to print. A metric in `meters` already has a consumption table, so its section of running totals is printed only if there
 * are thresholds (`limits`) to check those totals against.
 */
const sectionsOf = ({ sections, meters = [] }: Report): Section[] =>
  sections.filter(({ metric, limits }) => limits.length > 0 || !meters.some((meter) => meter.metric === metric));

const meterHtml = (meter: MeterSection, timeZone: string): string =>
  `<section class="meter">${tag('h2', meter.label)}<p>${tag('b', meterFindings(meter))}</p>${table(...meterTable(meter, timeZone))}</section>`;

function findingsOf(section: Section, report: Report): string {
  const [{ limits, gaps, unit, bands, unknownLimits }, { timeZone, fromMs, toMs }] = [section, report];
  if (bands.length === 0) return 'There are no readings, so excursions are unknown.';
  const gapMs = gaps.reduce((sum, gap) => sum + gap.toMs - gap.fromMs, 0);
  const beyond = limits.map((limit) => {
    if (unknownLimits && limit.rule !== undefined && limit.count === 0)
      return `${limitText(limit, unit)}: none while this limit is known to have applied.`;
    const isEstimated = limit.excursions.some((each) => each.isEstimated);
    return `${limitText(limit, unit)}: ${counted(limit.count, 'excursion', limit.totalMs, isEstimated)}.`;
  });
  if (unknownLimits)
    beyond.push(`The rules' limits are unknown ${spansText(unknownLimits, timeZone)}, so excursions may be missing.`);
  const month: Span[] = [[fromMs, toMs]];
  const sides = Map.groupBy(limits, ({ operator }) => (operator.startsWith('>') ? 'upper' : 'lower'));
  const unchecked = [...sides].flatMap(([side, all]) => {
    const spans = minus(month, [...all.flatMap(({ during = month }) => during), ...(unknownLimits ?? [])]);
    const read = spans.filter(([from, to]) => bands.some((band) => band.fromMs < to && band.toMs > from));
    return read.length > 0 ? `No ${side} limit was checked ${spansText(read, timeZone)}.` : [];
  });
  const found = [...beyond, ...unchecked].join(' ') || 'No limits were checked.';
  const needsLimits = unchecked.length > 0 || (limits.length === 0 && section === report.sections[0]);
  return `${found} Readings: ${counted(gaps.length, 'gap', gapMs)}.${needsLimits ? ` ${OWN_LIMITS}` : ''}`;
}

function sectionHtml(section: Section, report: Report): string {
  const [{ metric, label, unit, limits }, { timeZone }] = [section, report];
  const digits = /^in/.test(unit) ? 2 : (metricOf(metric)?.decimals ?? 2);
  // Shows more digits if rounding would make a value look equal to a limit from which it differs.
  const number = (value: number): string =>
    limits.some((limit) => limit.value !== value && limit.value.toFixed(digits) === value.toFixed(digits))
      ? String(Number(value.toPrecision(7)))
      : value.toFixed(digits);
  const span = ({ fromMs, toMs }: TimeRange, before = '', after = ''): string[] => [
    timeText(fromMs, timeZone),
    timeText(toMs, timeZone),
    before + durationText(toMs - fromMs) + after,
  ];
  const gapNote = ({ fromMs, toMs }: TimeRange): string =>
    section.gaps.some((gap) => gap.fromMs <= toMs && gap.toMs >= fromMs) ? ', next to a gap' : '';
  const gaps = section.gaps.map((gap) => span(gap));
  const days = section.days.map(({ fromMs, toMs, figures: day, gapMs }) => [
    minuteAt(fromMs, timeZone).slice(0, 10) +
      (toMs - fromMs === 24 * HOUR_MS ? '' : ` (${durationText(toMs - fromMs)})`),
    ...(day
      ? [number(day.min), (day.isEstimated ? '≈ ' : '') + day.mean.toFixed(digits), number(day.max)]
      : ['–', '–', '–']),
    String(day?.count ?? 0),
    gapMs > 0 ? durationText(gapMs) : '',
  ]);
  const excursions = limits.map((limit) => {
    const whole = report.rules ? 'applied throughout, as that' : 'is the present one';
    const ofRule = limit.during ? `was checked ${spansText(limit.during, timeZone)}, as that` : whole;
    const origin =
      limit.rule === undefined ? 'was given for this record' : `${ofRule} of the alert rule “${limit.rule}”`;
    const rows = limit.excursions.map((each) => [
      ...span(each, each.isEstimated ? 'up to ' : '', gapNote(each)),
      `${number(each.peak)} ${unit}`,
    ]);
    return `${tag('h3', limitText(limit, unit))}${tag('p', `This limit ${origin}.`, ' class="small"')}
${table(['From', 'Until', 'Duration', 'Peak'], rows) || tag('p', section.bands.length > 0 ? `No stored reading${limit.during ? ' of that time' : ''} is beyond it.` : 'Unknown.')}
${rows.length < limit.count ? caveat(`Only the first ${rows.length} of ${limit.count} are listed.`) : ''}`;
  });
  return `<section>${tag('h2', unit ? `${label} (${unit})` : label)}<p>${tag('b', findingsOf(section, report))}</p>
${section.caveats.map(caveat).join('')}${chartOf(section, report)}
${table(['Day', 'Min', 'Mean', 'Max', 'Readings', 'Gaps'], days)}${excursions.join('')}
<h3>Gaps</h3>${table(['From', 'Until', 'Duration'], gaps) || section.caveats.map(caveat).join('') || '<p>None.</p>'}</section>`;
}

function logHtml(title: string, log: Log, timeZone: string): string {
  const rows = log.entries.map(({ atMs, text, by = '' }) => [timeText(atMs, timeZone), text, by]);
  const content = (log.caveat ? caveat(log.caveat) : '') + table(['Time', 'What', 'Who'], rows);
  return tag('h2', title) + (content || '<p>None recorded for this month.</p>');
}

function table(headings: string[], rows: string[][]): string {
  const row = (cells: string[], name = 'td'): string => `<tr>${cells.map((cell) => tag(name, cell)).join('')}</tr>\n`;
  return rows.length === 0
    ? ''
    : `<table><thead>${row(headings, 'th')}</thead>${rows.map((each) => row(each)).join('')}</table>`;
}

const spansText = (spans: number[][], timeZone: string): string =>
  spans.map((ends) => `from ${ends.map((ms) => timeText(ms, timeZone)).join(' until ')}`).join(' and ');

/** Adds the offset around a daylight-saving change, where a local time can occur twice. */
function timeText(timeMs: number, timeZone: string): string {
  const [before, hours = 0, after] = [-HOUR_MS, 0, HOUR_MS].map((ms) => utcOffsetMs(timeZone, timeMs + ms) / HOUR_MS);
  return minuteAt(timeMs, timeZone) + (before === after ? '' : ` (UTC${hours < 0 ? '' : '+'}${hours})`);
}

function durationText(ms: number): string {
  if (ms < 60_000) return `${Math.ceil(ms / 1_000)} s`;
  const minutes = Math.round(ms / 60_000);
  return [`${Math.floor(minutes / 60)} h`, `${minutes % 60} min`].filter((part) => part[0] !== '0').join(' ');
}
