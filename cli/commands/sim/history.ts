import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { count } from '../../../core/base/command/output.ts';
import { progressOf } from '../../../core/base/command/progress.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { ImportPiece } from '../../../core/imports/bodies.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { HistoryBatch } from '../../../device-sim/index.ts';
import { withStores } from '../../offline/store/remote.ts';
import { storePieces } from '../store/import.ts';

/** Stores simulated history as an import does. Rejects with STORE_REFUSED, STORE_EXTERNAL or DISK_FULL. */
export async function writeHistory(
  data: string,
  batches: AsyncIterable<HistoryBatch>,
  readings: number,
): Promise<void> {
  io().stderr.write(`Simulating about ${count(readings)} readings of history …\n`);
  const progress = progressOf('History', {});
  async function* pieces(): AsyncGenerator<ImportPiece> {
    for await (const { text, lines, done } of batches) {
      yield { type: 'lines', text, lines, database: undefined, policy: undefined, isReadings: true };
      progress(done, 1);
    }
  }
  const { lines, refusals } = await storePieces(pieces(), { data, isQuiet: true });
  if (refusals.length > 0)
    throw new LatticeError('STORE_REFUSED', `The store rejected part of the history: ${refusals[0]}`);
  io().stderr.write(`Stored ${count(lines)} readings of history. The devices now continue live.\n`);
}

/** Whether the store has readings of a fleet with this prefix since that time. A second history would be mixed into them. */
export function hasReadings(data: string, site: string, prefix: string, sinceMs: number): Promise<boolean> {
  const where = `"site" = '${site}' AND "device" =~ /^${prefix.replaceAll('.', '\\.')}-[0-9]+$/ AND time > ${Math.floor(sinceMs)}ms`;
  return withStores(resolve(data), 'import', async ([store]) => {
    return (await store.select(`SELECT * FROM "${MEASUREMENTS.reading}" WHERE ${where} LIMIT 1`)) !== undefined;
  });
}
