import { escapeField } from '../../../core/command/terminal.ts';
import { type Encoder, type ExportRow, type ExportStart, localTime } from '../../../core/history/index.ts';

const number = (value: unknown): string =>
  typeof value === 'number' ? String(Number(Math.abs(value) < 1 ? value.toPrecision(3) : value.toFixed(3))) : '';

/** A human-readable table for each device and metric. Its columns have a fixed width, so that it needs no buffer. */
export function tableEncoder({ timeZone, everyMs = 0 }: ExportStart): Encoder {
  const timeLength = everyMs >= 86_400_000 ? 10 : everyMs >= 60_000 ? 16 : 19;
  const line = (time: string, cells: string[], note: unknown = ''): string =>
    `${`${time.padEnd(timeLength)}${cells.map((cell) => ` ${cell.padStart(12)}`).join('')}  ${note}`.trimEnd()}\n`;
  let title = '';
  let total: number | undefined;
  const end = (): string => (total === undefined ? '' : line('Total', [number(total)]));
  const row = ([timeMs, device, metric, ...cells]: ExportRow): string => {
    const time = localTime(timeMs, timeZone).slice(0, timeLength);
    if (everyMs === 0) return `${escapeField([time, device, metric, ...cells].join('  '))}\n`;
    const [min, mean, max, count, consumption, unit, note] = cells;
    const isCounter = typeof consumption === 'number';
    const name = escapeField(`${device} ${metric}${unit ? ` (${unit})` : ''}`);
    let head = '';
    if (name !== title) {
      const headings = isCounter ? ['CONSUMPTION'] : ['MIN', 'MEAN', 'MAX', 'READINGS'];
      head = `${end()}${title && '\n'}${name}, ${timeZone}\n${line('FROM', headings)}`;
      [title, total] = [name, undefined];
    }
    if (isCounter) total = (total ?? 0) + consumption;
    return head + line(time, (isCounter ? [consumption] : [min, mean, max, count]).map(number), note);
  };
  return { head: '', rows: (rows) => rows.map(row).join(''), end };
}
