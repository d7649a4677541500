import { ago, duration, printResult, table } from '../../../core/base/command/output.ts';
import { GATEWAY, type QueryAnswer, type QueryRow } from '../../../core/operations/gateway.ts';
import { METRIC_SETTINGS } from '../../../core/operations/metrics.ts';
import { parseQuery } from '../../../core/protocol/fleet-query/parser.ts';
import { GROUPS, type Query } from '../../../core/protocol/fleet-query/query.ts';
import { metricOf } from '../../../core/protocol/index.ts';
import { isThousandfold } from '../../../core/protocol/units/assumed.ts';
import { callSite } from '../../clients/gateway-api.ts';

/** Throws QUERY_INVALID, UNREACHABLE. */
export async function query(options: { data: string; json: boolean }, words: string[]): Promise<number> {
  const text = words.join(' ');
  // Parses locally, so that a syntax error is reported even while the site is down.
  const asked = parseQuery(text);
  const answer = await callSite(options, GATEWAY.query, { query: { q: text } });
  const { rows } = answer;
  const metrics = rows.map(({ metric }) => metric ?? ('metric' in asked.source ? asked.source.metric : '') ?? '');
  // Listing the unknown units reads every device, so it is done only for the metrics that often have one.
  const mayBeUnknown = !options.json && metrics.some((metric) => isThousandfold(metric) || metric === 'battery');
  const unknown = mayBeUnknown ? await callSite(options, METRIC_SETTINGS.unknownUnits).catch(() => []) : [];
  const unitless = unknown.map(({ metric }) => metric);
  return printResult(options.json, answer, () => answerText(answer, asked, unitless));
}

/** `unitless` has the metrics whose unit is unknown on some device. */
export function answerText(answer: QueryAnswer, asked: Query, unitless: string[] = []): string {
  const { rows, omitted, atMs, fromMs, relativeError, sources } = answer;
  const lines = [rows.length === 0 ? 'No matching data.' : rowsText(answer, asked.source, unitless), ''];
  if (omitted > 0) lines.push(`${omitted} more rows omitted; narrow the query with \`where\` or \`top\`.`);
  const span = fromMs === undefined ? [] : [`of the last ${duration(atMs - fromMs)}`];
  const error = relativeError === 0 ? [] : [`within ${(100 * relativeError).toFixed(1)} %`];
  if (span.length + error.length > 0) lines.push(`Values ${[...span, ...error].join(', ')}.`);
  const away = sources.filter(({ isAway }) => isAway);
  const lastSeen = ({ gateway, writtenMs }: QueryAnswer['sources'][number]): string =>
    `${gateway} (last seen ${ago(writtenMs, atMs)})`;
  if (away.length > 0) lines.push(`STALE data from offline gateways: ${away.map(lastSeen).join(', ')}.`);
  else lines.push(`Fresh from ${sources.length === 1 ? 'the only gateway' : `all ${sources.length} gateways`}.`);
  return lines.join('\n');
}

function rowsText({ rows, atMs, relativeError }: QueryAnswer, source: Query['source'], unitless: string[]): string {
  const isCount = !('metric' in source) || (source.kind === 'numbers' && source.aggregate.kind === 'count');
  const text = (value: QueryRow['value'], { metric }: QueryRow): string => {
    if (typeof value !== 'number') return String(value);
    const named = isCount ? undefined : (metric ?? source.metric);
    const symbol = named === undefined || unitless.includes(named) ? undefined : metricOf(named)?.symbol;
    return `${Number(value.toPrecision(relativeError > 0 && !isCount ? 4 : 7))}${symbol ? ` ${symbol}` : ''}`;
  };
  const groups = GROUPS.filter((group) => rows.some((row) => row[group] !== undefined));
  const columns: { heading: string; cell: (row: QueryRow) => string | undefined }[] = [
    ...groups.map((group) => ({ heading: group.toUpperCase(), cell: (row: QueryRow) => row[group] })),
    { heading: 'VALUE', cell: (row) => text(row.value, row) },
    { heading: 'FROM', cell: (row) => (row.from === undefined ? undefined : text(row.from, row)) },
    { heading: 'TO', cell: (row) => (row.to === undefined ? undefined : text(row.to, row)) },
    { heading: 'READINGS', cell: ({ count }) => count?.toString() },
    {
      heading: 'LAST SEEN',
      cell: ({ seenMs }) => (seenMs === undefined ? undefined : ago(seenMs, atMs)),
    },
  ];
  const used = columns.filter(({ cell }) => rows.some((row) => cell(row) !== undefined));
  return table(
    used.map(({ heading }) => heading),
    rows.map((row) => used.map(({ cell }) => cell(row) ?? '')),
  );
}
