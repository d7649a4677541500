/* The response of the export operation: one JSON event per line. The console's page imports this file too. */
import type { ErrorFacts } from '../base/errors/index.ts';

export const RAW_COLUMNS = ['device', 'metric', 'value', 'unit'];
/** The columns in an event's `rows`. The rest are in its `more`; see docs/reference/api-formats.md. */
const ROW_COLUMNS = ['device', 'metric', 'min', 'mean', 'max', 'count', 'consumption', 'unit', 'note'];
export const MORE_COLUMNS = ['import', 'export', 'coverage'];
export const AGGREGATE_COLUMNS = [...ROW_COLUMNS, ...MORE_COLUMNS];

/** The time in epoch ms, then RAW_COLUMNS or AGGREGATE_COLUMNS. */
export type ExportRow = [timeMs: number, device: string, metric: string, ...cells: (number | string | null)[]];

export interface ExportStart {
  type: 'start';
  timeZone: string;
  /** The usual length of a period, if the rows are aggregates; a day for months. */
  everyMs?: number | undefined;
  devices: number;
  /** The columns that were asked for, which follow AGGREGATE_COLUMNS. */
  extra?: string[] | undefined;
}

/** `done` counts the finished devices. Only an export that has its `end` is complete. */
export type ExportEvent =
  | ExportStart
  | { type: 'rows'; done: number; rows: ExportRow[] }
  | { type: 'end'; warnings: string[] }
  | { type: 'error'; code: string; detail: string; facts?: ErrorFacts };

/** Serializes an event as one line of JSON. */
export function eventLine(event: ExportEvent): string {
  const length = 1 + ROW_COLUMNS.length;
  if (event.type !== 'rows' || (event.rows[0]?.length ?? 0) <= length) return `${JSON.stringify(event)}\n`;
  const [rows, more] = [event.rows.map((row) => row.slice(0, length)), event.rows.map((row) => row.slice(length))];
  return `${JSON.stringify({ ...event, rows, more })}\n`;
}

export function parseEvent(line: string): ExportEvent {
  const { more, ...event } = JSON.parse(line) as ExportEvent & { more?: (number | null)[][] };
  if (event.type === 'rows' && more) for (const [at, row] of event.rows.entries()) row.push(...(more[at] ?? []));
  return event;
}

/** Parses a response. The last event is always `end` or `error`, also if the connection breaks. */
export async function* readEvents(response: Response): AsyncGenerator<ExportEvent> {
  const reader = response.body?.getReader();
  const decoder = new TextDecoder();
  for (let rest = ''; ;) {
    const chunk = (await reader?.read().catch(() => undefined))?.value;
    if (chunk === undefined) break;
    const lines = decoder.decode(chunk, { stream: true }).split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? '';
    for (const line of lines) {
      const event = parseEvent(line);
      yield event;
      if (event.type === 'end' || event.type === 'error') return;
    }
  }
  yield { type: 'error', code: 'UNREACHABLE', detail: 'The connection broke before the export was complete.' };
}
