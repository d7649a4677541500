import { FileReport, openTextFile, readTable, type Table } from '../../core/data-files/index.ts';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import { type MetricValue, PAYLOAD_LIMITS } from '../../core/protocol/index.ts';
import type { CsvReplayFleet } from '../fleet-shape.ts';

export interface Recording {
  /** Each row's time after the first, ascending; undefined if the rows are not timed. */
  elapsedMs: Float64Array | undefined;
  /** A column for each metric, in which NaN is a missing value. */
  metrics: Map<string, MetricValue[]>;
  rows: number;
}

export type CsvSource = Pick<CsvReplayFleet, 'file'> & Partial<CsvReplayFleet>;

/** The most cells (rows times columns) in a CSV file, since it is held in memory. */
const CELLS_MAX = 20_000_000;
const NS_PER_MS = 1e6;

/** Opens a CSV file with the importer's reader. Throws FILE_INVALID or SCENARIO_INVALID. */
export async function openTable(source: CsvSource, report: FileReport): Promise<Table> {
  const { encoding, timeColumn, timed = timeColumn !== undefined } = source;
  const table = await readTable(openTextFile(source.file, { encoding, unreadable: 'SCENARIO_INVALID', report }), {
    ...source,
    missing: source.missing?.map(String),
    defaultTimeZone: Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC',
    isReplay: true,
    ignoresTime: !timed,
    allowsElapsed: true,
  });
  const { fieldsMax } = PAYLOAD_LIMITS;
  if (table.metrics.length > fieldsMax || table.rowCount * (table.metrics.length + 1) > CELLS_MAX)
    throw report.error(`a replay is limited to ${fieldsMax} metrics and ${CELLS_MAX} cells; split the file`);
  return table;
}

/** Reads a fleet's CSV file and sorts it by time. Throws SCENARIO_INVALID. */
export async function readRecording(fleet: CsvReplayFleet, onWarning: (warning: string) => void): Promise<Recording> {
  const report = new FileReport(fleet.file, 'key');
  try {
    const table = await openTable(fleet, report);
    checkTable(table, fleet, report);
    const recording = await recordingOf(table, fleet);
    if (recording === undefined) throw report.error('no row has a valid timestamp and a value');
    return recording;
  } catch (cause) {
    throw new LatticeError('SCENARIO_INVALID', messageOf(cause), { cause });
  } finally {
    for (const warning of report.warnings) onWarning(warning);
  }
}

function checkTable({ devices }: Table, { device }: CsvReplayFleet, report: FileReport): void {
  const names = devices.slice(0, 10).join(', ');
  if (device !== undefined && !devices.includes(device))
    throw report.error(`no rows of device "${device}"; ${names === '' ? 'set deviceColumn' : `available: ${names}`}`);
  if (device === undefined && devices.length > 1)
    report.warn(`the rows of ${devices.length} devices are replayed as one; set device to one of ${names}`);
}

async function recordingOf(table: Table, { device }: CsvReplayFleet): Promise<Recording | undefined> {
  const metrics = new Map(table.metrics.map((name) => [name, new Array<MetricValue>(table.rowCount).fill(Number.NaN)]));
  const timesMs: number[] = [];
  /** Maps a timestamp to its reading's index: in long-format CSV (one row per metric), rows with the same time form one reading. */
  const rowAt = new Map<number, number>();
  let firstNs: bigint | undefined;
  let hasValues = false;
  for await (const row of table.rows) {
    if (device !== undefined && row.device !== device) continue;
    firstNs ??= row.timeNs;
    const timeMs = Number(row.timeNs - firstNs) / NS_PER_MS;
    const cells = Object.entries(row.values).map(([name, value]) => [metrics.get(name)!, value] as const);
    const shared = rowAt.get(timeMs);
    const isFree = shared !== undefined && cells.every(([column]) => Number.isNaN(column[shared]));
    const index = isFree ? shared : timesMs.push(timeMs) - 1;
    if (row.series !== '') rowAt.set(timeMs, index);
    for (const [column, value] of cells) column[index] = value;
    hasValues ||= cells.length > 0;
  }
  if (!hasValues) return undefined;
  const order = [...timesMs.keys()].sort((a, b) => timesMs[a]! - timesMs[b]!);
  for (const [name, column] of metrics)
    metrics.set(
      name,
      order.map((row) => column[row]!),
    );
  const elapsedMs = Float64Array.from(order, (row) => timesMs[row]! - timesMs[order[0]!]!);
  return { elapsedMs: table.hasTime ? elapsedMs : undefined, metrics, rows: order.length };
}

/**
 * Maps a reading's index to its time after the first reading. Replay starts at firstRow and wraps around intervalMs after the
 * last row. Undefined if the file has no timestamps.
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

/** Returns one row per call, from firstRow on, wrapping around. */
export function replayValues({ metrics, rows }: Recording, firstRow: number): () => Record<string, MetricValue> {
  let row = firstRow;
  return () => {
    const values: Record<string, MetricValue> = {};
    for (const [metric, column] of metrics) {
      const value = column[row] as MetricValue;
      if (!Number.isNaN(value)) values[metric] = value;
    }
    row = (row + 1) % rows;
    return values;
  };
}
