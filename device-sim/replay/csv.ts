import { readFileSync } from 'node:fs';
import { parse } from 'csv-parse/sync';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import { isMetricName, type MetricValue } from '../../core/protocol/index.ts';

/** A table of numbers over time, a column per metric. */
export interface Recording {
  /** Ms after the first row, in order; undefined when the file tells no time. */
  elapsedMs: Float64Array | undefined;
  metrics: Map<string, Float64Array>;
  rows: number;
}

const MS_PER_S = 1_000;
/** Numbers above this are ms since 1970, those below it seconds. */
const SECONDS_MAX = 1e11;

/**
 * Reads a CSV file with a header. Columns with numbers are metrics, an empty cell is no value then. Throws SCENARIO_INVALID, which
 * says what does not fit and where.
 */
export function readRecording(file: string, timeColumn: string | undefined): Recording {
  let rows: Record<string, string>[];
  try {
    rows = parse(readFileSync(file), { columns: true, skip_empty_lines: true, trim: true, bom: true });
  } catch (cause) {
    throw new LatticeError('SCENARIO_INVALID', `${file}: ${messageOf(cause)}`, { cause });
  }
  const [first] = rows;
  const fault = (reason: string): LatticeError => new LatticeError('SCENARIO_INVALID', `${file}: ${reason}`);
  if (first === undefined) throw fault('no rows below the header.');
  if (timeColumn !== undefined && !(timeColumn in first)) {
    throw fault(`no column "${timeColumn}"; available: ${Object.keys(first).join(', ')}.`);
  }
  const metrics = new Map<string, Float64Array>();
  for (const column of Object.keys(first)) {
    if (column === timeColumn || !isMetricName(column)) continue;
    const values = Float64Array.from(rows, (row) => numberOf(row[column]));
    if (values.some((value) => !Number.isNaN(value))) metrics.set(column, values);
  }
  if (metrics.size === 0) throw fault('no numeric column with a valid metric name.');
  if (timeColumn === undefined) return { elapsedMs: undefined, metrics, rows: rows.length };
  const elapsedMs = Float64Array.from(rows, (row) => timeMs(row[timeColumn] ?? ''));
  const startMs = elapsedMs[0] as number;
  elapsedMs.forEach((atMs, index) => {
    // The header is line 1.
    if (Number.isNaN(atMs)) throw fault(`row ${index + 2}: "${rows[index]?.[timeColumn]}" is not a valid timestamp.`);
    if (atMs - startMs < (elapsedMs[index - 1] ?? 0)) {
      throw fault(`row ${index + 2}: the timestamp is earlier than in the previous row.`);
    }
    elapsedMs[index] = atMs - startMs;
  });
  return { elapsedMs, metrics, rows: rows.length };
}

function numberOf(cell: string | undefined): number {
  return cell === undefined || cell === '' ? Number.NaN : Number(cell);
}

/** Seconds or ms since 1970, or a date as ISO 8601 writes it. */
function timeMs(cell: string): number {
  const value = numberOf(cell);
  // biome-ignore lint/style/noRestrictedGlobals: this reads a date that stands in a file, and asks no clock.
  if (Number.isNaN(value)) return Date.parse(cell);
  return value < SECONDS_MAX ? value * MS_PER_S : value;
}

/**
 * When readings come, in ms from the first of them, which are counted from 0. They start at firstRow, and with the first row again
 * after the last, intervalMs later. Undefined when the file tells no time.
 */
export function replayTimes(
  { elapsedMs, rows }: Recording,
  { intervalMs, speed, firstRow }: { intervalMs: number; speed: number; firstRow: number },
): ((reading: number) => number) | undefined {
  if (elapsedMs === undefined) return undefined;
  const passMs = ((elapsedMs[rows - 1] as number) + intervalMs) / speed;
  const rowMs = (row: number): number => Math.floor(row / rows) * passMs + (elapsedMs[row % rows] as number) / speed;
  return (reading) => rowMs(firstRow + reading) - rowMs(firstRow);
}

/** The values row by row, from firstRow on. */
export function replayValues({ metrics, rows }: Recording, firstRow: number): () => Record<string, MetricValue> {
  let row = firstRow;
  return () => {
    const values: Record<string, MetricValue> = {};
    for (const [metric, column] of metrics) {
      const value = column[row] as number;
      if (!Number.isNaN(value)) values[metric] = value;
    }
    row = (row + 1) % rows;
    return values;
  };
}
