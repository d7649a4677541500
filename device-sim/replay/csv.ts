import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { FileReport, openTextFile, readTable, type Table } from '../../core/inputs/data-files/index.ts';
import { type MetricValue, PAYLOAD_LIMITS } from '../../core/protocol/index.ts';
import type { CsvReplayFleet } from '../fleet-shape.ts';
import { Recorder, type Recording } from './recorder.ts';

export type { Recording };

type CsvSource = Pick<CsvReplayFleet, 'file'> & Partial<CsvReplayFleet>;

/** The most cells (rows times columns) in a CSV file, since it is held in memory. */
const CELLS_MAX = 20_000_000;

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

/** The last file with several devices. The fleets that replay them share one read, and nothing is held once they are planned. */
let shared: WeakRef<{ key: string; recordings: Map<string, Recording> }> | undefined;

/** Reads a fleet's CSV file and sorts it by time. Throws SCENARIO_INVALID. */
export async function readRecording(fleet: CsvReplayFleet, onWarning: (warning: string) => void): Promise<Recording> {
  const { file, device, prefix: _prefix, intervalMs: _intervalMs, ...source } = fleet;
  const report = new FileReport(file, 'key');
  try {
    const { size, ctimeMs } = statSync(file, { throwIfNoEntry: false }) ?? {};
    const key = JSON.stringify([resolve(file), size, ctimeMs, source]);
    const last = shared?.deref();
    const known = device !== undefined && last?.key === key && last.recordings.get(device);
    if (known) return known;
    const table = await openTable(fleet, report);
    checkTable(table, fleet, report);
    const recordings = await recordingsOf(table, device !== undefined);
    if (recordings.size > 1) shared = new WeakRef({ key, recordings });
    const recording = recordings.get(device ?? '');
    if (recording === undefined) throw report.error('no row has a valid timestamp and a value');
    return recording;
  } catch (cause) {
    throw new LatticeError('SCENARIO_INVALID', messageOf(cause), { cause });
  } finally {
    for (const warning of report.warnings) onWarning(warning);
  }
}

function checkTable({ devices, metrics }: Table, { device, faults }: CsvReplayFleet, report: FileReport): void {
  const names = devices.slice(0, 10).join(', ');
  if (device !== undefined && !devices.includes(device))
    throw report.error(`no rows of device "${device}"; ${names === '' ? 'set deviceColumn' : `available: ${names}`}`);
  if (device === undefined && devices.length > 1)
    report.warn(`the rows of ${devices.length} devices are replayed as one; set device to one of ${names}`);
  for (const fault of faults)
    if ('metric' in fault && !metrics.includes(fault.metric))
      report.warn(`the fault on "${fault.metric}" has no effect; the metrics are ${metrics.join(', ')}`);
}

/** The recordings that have values: one for each device, or a single one under the empty name. */
export async function recordingsOf(table: Table, isByDevice: boolean): Promise<Map<string, Recording>> {
  const recorders = new Map<string, Recorder>();
  for await (const rows of table.batches)
    for (const row of rows)
      recorders.getOrInsertComputed(isByDevice ? row.device : '', () => new Recorder(table, row.timeNs)).add(row);
  return new Map([...recorders].flatMap(([device, each]) => (each.hasValues ? [[device, each.sorted()]] : [])));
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
