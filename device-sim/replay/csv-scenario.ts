import { basename } from 'node:path';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { DAY_MS } from '../../core/base/time/index.ts';
import { FileReport } from '../../core/inputs/data-files/index.ts';
import { deviceId } from '../../core/protocol/index.ts';
import type { ScenarioInput } from '../scenario.ts';
import { openTable, type Recording, recordingsOf } from './csv.ts';

const EXTENSION = /\.[ct]sv(?:\.gz)?$/i;
/** Leaves room for a device's number in a name of 64 characters. */
const PREFIX_LENGTH_MAX = 57;
const INTERVAL_MS_MIN = 10;

interface CsvOptions {
  devices?: number | undefined;
  intervalMs?: number | undefined;
  durationS?: number | undefined;
  dryRun?: boolean | undefined;
}

export const isCsvFile = (path: string): boolean => EXTENSION.test(path);

/** The scenario of `lattice sim FILE.csv`: a fleet for each device in the file. Throws SCENARIO_INVALID. */
export async function csvScenario(file: string, options: CsvOptions): Promise<ScenarioInput> {
  const { devices: count = 1, intervalMs, dryRun, durationS } = options;
  const timed = intervalMs === undefined;
  const recordings = [...(await read(file, timed))];
  const fleets = recordings.map(([device, recording]) => {
    const prefix = deviceId(device || basename(file).replace(EXTENSION, '')).slice(0, PREFIX_LENGTH_MAX);
    const pace = { timed, intervalMs: intervalMs ?? meanIntervalMs(recording) };
    return { kind: 'csv-replay' as const, file, device, prefix, count, ...pace };
  });
  // Without a limit, a dry run prints as many readings as the file has.
  const afterReadings = recordings.reduce((sum, [, { rows }]) => sum + rows * count, 0);
  return { fleets, ...(dryRun && durationS === undefined && count > 0 && { stop: { afterReadings } }) };
}

async function read(file: string, timed: boolean): Promise<Map<string, Recording>> {
  // Its warnings are printed when the fleets read the file.
  const report = new FileReport(file, 'key');
  try {
    const recordings = await recordingsOf(await openTable({ file, timed }, report), true);
    if (recordings.size === 0) throw report.error('no row has a valid timestamp and a value');
    return recordings;
  } catch (cause) {
    const remedy = 'To set how the file is read, name it in a scenario like device-sim/scenarios/csv.yaml.';
    throw new LatticeError('SCENARIO_INVALID', messageOf(cause), { cause, remedy });
  }
}

/** The gap between two loops, so that they keep the file's pace. Undefined if the rows span no time. */
function meanIntervalMs({ elapsedMs, rows }: Recording): number | undefined {
  const spanMs = elapsedMs?.at(-1);
  return spanMs ? Math.min(DAY_MS, Math.max(INTERVAL_MS_MIN, Math.round(spanMs / (rows - 1)))) : undefined;
}
