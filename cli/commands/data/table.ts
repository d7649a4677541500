import { escapeField } from '../../../core/base/command/terminal.ts';
import { type Cost, costText } from '../../../core/history/costs/prices.ts';
import { type Encoder, type ExportRow, type ExportStart, localTime } from '../../../core/history/index.ts';

const number = (value: unknown): string =>
  Number.isNaN(value)
    ? '?'
    : typeof value === 'number'
      ? String(Number(Math.abs(value) < 1 ? value.toPrecision(3) : value.toFixed(3)))
      : '';

/** A human-readable table for each device and metric. Its columns have a fixed width, so that it needs no buffer. */
export function tableEncoder({ timeZone, everyMs = 0, extra = [] }: ExportStart): Encoder {
  const timeLength = everyMs >= 86_400_000 ? 10 : everyMs >= 60_000 ? 16 : 19;
  const line = (time: string, cells: string[], note: unknown = ''): string =>
    `${`${time.padEnd(timeLength)}${cells.map((cell) => ` ${cell.padStart(12)}`).join('')}  ${note}`.trimEnd()}\n`;
  let title = '';
  /** A total is NaN if any of its figures is unknown. */
  let totals: number[] = [];
  let costs: Cost[] = [];
  const money = (all: Cost[]): string[] => (all.length > 0 ? [costText(all) ?? '?'] : []);
  const end = (): string => (totals.length === 0 ? '' : line('Total', [...totals.map(number), ...money(costs)]));
  const hasCost = extra.includes('cost');
  const added = hasCost
    ? ['COST', 'PRICE']
    : extra.map((name) => name.replace('hours_', 'h ').replace('degree_days_', '°days ').toUpperCase());
  const row = ([timeMs, device, metric, ...cells]: ExportRow): string => {
    const time = localTime(timeMs, timeZone).slice(0, timeLength);
    if (everyMs === 0) return `${escapeField([time, device, metric, ...cells].join('  '))}\n`;
    const [min, mean, max, count, consumption, unit, note, imported, exported, coverage, ...more] = cells;
    const isCounter = count === null;
    const isNet = typeof imported === 'number';
    const amounts = (isNet ? [imported, exported, consumption] : [consumption ?? Number.NaN]).map(Number);
    const name = escapeField(`${device} ${metric}${unit ? ` (${unit})` : ''}`);
    let head = '';
    if (name !== title) {
      const headings = isNet
        ? ['IMPORT', 'EXPORT', 'NET']
        : isCounter
          ? ['CONSUMPTION']
          : ['MIN', 'MEAN', 'MAX', 'READINGS', 'COVERED'];
      if (isCounter === hasCost) headings.push(...added);
      head = `${end()}${title && '\n'}${name}, ${timeZone}\n${line('FROM', headings)}`;
      [title, totals, costs] = [name, [], []];
    }
    if (isCounter) totals = amounts.map((amount, at) => amount + (totals[at] ?? 0));
    const covered = typeof coverage === 'number' ? `${Number((coverage * 100).toFixed(1))}%` : '';
    if (isCounter && hasCost) costs.push(more as Cost);
    const cost = hasCost ? [...money(costs.slice(-1)), String(more[2] ?? '')] : [];
    if (isCounter) return head + line(time, [...amounts.map(number), ...cost], note);
    return (
      head + line(time, [...[min, mean, max, count].map(number), covered, ...(hasCost ? [] : more.map(number))], note)
    );
  };
  return { head: '', rows: (rows) => rows.map(row).join(''), end };
}
