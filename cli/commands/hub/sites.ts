import { ago, count, oneLine, printResult, table } from '../../../core/base/command/output.ts';
import { codeOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { HUB, type UplinkStatus } from '../../../core/operations/hub.ts';
import { SITES, type SiteDetail, type SiteDevice, type SiteSummary } from '../../../core/operations/sites.ts';
import { metricOf } from '../../../core/protocol/index.ts';
import { callSite } from '../../clients/gateway-api.ts';

const when = (atMs?: number): string => (atMs ? ago(atMs, Math.max(atMs + 1_000, systemClock.wallMs())) : '–');
const figure = (value?: number): string => (value === undefined ? '–' : count(value));
const paragraphs = (...all: (string | false | undefined)[]): string => all.filter(Boolean).join('\n\n');

export async function showSites(options: { data: string; json: boolean }, name?: string): Promise<number> {
  if (name) return printResult(options.json, await callSite(options, SITES.get, { params: { name } }), detailText);
  const list = await callSite(options, SITES.list);
  const uplink = await callSite(options, HUB.uplink).catch((error: unknown) =>
    codeOf(error) === 'OUT_OF_SCOPE' ? undefined : Promise.reject(error),
  );
  const text = paragraphs(
    list.total > 0 && sitesTable(list.sites),
    uplink && uplink.state !== 'none' && uplinkText(uplink),
  );
  return printResult(options.json, { ...list, uplink }, text || 'No sites. Add one with `lattice hub invite NAME`.');
}

function sitesTable(sites: SiteSummary[]): string {
  return table(
    ['SITE', 'HEALTH', 'LAST CONTACT', 'DEVICES', 'ALERTS', 'BACKLOG', 'SENT', 'STORED', 'NOTE'],
    sites.map(({ name, health, lastContactMs, devices, firing, backlog, sent, stored, headline, isStale }) => [
      name,
      health,
      when(lastContactMs),
      ...[devices, firing, backlog, sent, stored].map(figure),
      headline ? oneLine(`${isStale ? 'Last known: ' : ''}${headline}`, 70) : '',
    ]),
  );
}

function uplinkText({ name = '', state, urls = [], lastContactMs, readings, reason }: UplinkStatus): string {
  const row = [
    urls.join(' '),
    name,
    state,
    when(lastContactMs),
    ...[readings?.backlog, readings?.sent, readings?.stored].map(figure),
  ];
  return paragraphs(
    table(['HUB', 'AS', 'STATE', 'LAST CONTACT', 'BACKLOG', 'SENT', 'STORED'], [row]),
    oneLine(reason ?? '', 300),
  );
}

function valuesText({ metrics, units, older }: SiteDevice): string {
  const texts = Object.entries(metrics).map(([metric, value]) => {
    if (value === null) return `${metric} –`;
    return (
      `${metric} ${value} ${units?.[metric] ?? metricOf(metric)?.symbol ?? ''}`.trim() +
      (older.includes(metric) ? ' (older)' : '')
    );
  });
  return oneLine(texts.join(', '));
}

const stateOf = ({ isAway, state }: SiteDevice): string => (isAway ? 'put away' : state);

function detailText({ site, problems, alerts, nodes, devices }: SiteDetail): string {
  const section = (headings: string[], rows: string[][]): string | false => rows.length > 0 && table(headings, rows);
  return paragraphs(
    sitesTable([site]),
    site.isStale && nodes.length > 0 && 'Everything below is as of the last contact.',
    section(
      ['PROBLEM'],
      problems.map((text) => [text]),
    ),
    section(
      ['ALERT', 'SINCE', 'WHEN IT FIRED'],
      alerts.map(({ rule, sinceMs, text }) => [rule, when(sinceMs), text]),
    ),
    section(
      ['NODE', 'VERSION', 'LAST CONTACT'],
      nodes.map((each) => [each.node, each.version ?? '–', when(each.lastContactMs)]),
    ),
    section(
      ['DEVICE', 'LABEL', 'STATE', 'LAST READING', 'VALUES'],
      devices.map((each) => [each.device, each.label ?? '', stateOf(each), when(each.lastSeenMs), valuesText(each)]),
    ),
  );
}
