import { basename } from 'node:path';
import { FileReport } from '../../core/data-files/index.ts';
import { deviceId } from '../../core/protocol/index.ts';
import type { ScenarioInput } from '../scenario.ts';
import { openTable } from './csv.ts';

const EXTENSION = /\.[ct]sv(?:\.gz)?$/i;

export const isCsvFile = (path: string): boolean => EXTENSION.test(path);

/** The scenario of `lattice sim FILE.csv`: a fleet for each device in the file. */
export async function csvScenario(
  file: string,
  { devices: count, intervalMs }: { devices?: number | undefined; intervalMs?: number | undefined },
): Promise<ScenarioInput> {
  const fleet = { kind: 'csv-replay', file, count, intervalMs, timed: intervalMs === undefined } as const;
  const { devices } = await openTable({ file, timed: fleet.timed }, new FileReport(file, 'key'));
  const name = basename(file).replace(EXTENSION, '');
  return { fleets: devices.map((device) => ({ ...fleet, device, prefix: deviceId(device || name) })) };
}
