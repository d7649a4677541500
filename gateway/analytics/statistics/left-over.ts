import type { DurableLog } from '../../../core/base/wal/index.ts';
import { isRawField } from '../../../core/protocol/index.ts';
import { decodeRecord, isCounted } from '../../pipeline/buffer/index.ts';
import { ReadingBatch, SeriesTable } from '../../series/index.ts';
import type { Gatherer } from './gatherer.ts';

const READ_BYTES = 1024 * 1024;
/**
 * How many of the buffer's newest records are checked for redelivery after a crash. This is enough because a broker resends only from the
 * gateway's last committed read position, which lags by a few seconds.
 */
const REREADS_MAX = 100_000;

/**
 * After a crash, counts the last seconds of readings that were buffered but not yet in the statistics. A broker may redeliver the readings
 * from `checkpointPosition` on, so the gatherer is also told to skip their duplicates.
 */
export async function countLeftOver(
  buffer: Pick<DurableLog, 'read' | 'durablePosition'>,
  gatherer: Pick<Gatherer, 'countedPosition' | 'noteRecovered' | 'expectAgain'>,
  checkpointPosition: number,
): Promise<void> {
  const end = buffer.durablePosition;
  const { countedPosition } = gatherer;
  if (countedPosition === undefined) return;
  const rereadPosition = Math.max(checkpointPosition, end - REREADS_MAX);
  let position = Math.min(countedPosition, rereadPosition);
  const table = new SeriesTable();
  while (position < end) {
    const batch = new ReadingBatch();
    const records = await buffer.read(position, READ_BYTES);
    for (const { position: at, payload } of records) {
      const record = decodeRecord(payload);
      if (at < position || !isCounted(record)) continue;
      const { reading } = record;
      const metrics = Object.fromEntries(Object.entries(reading.metrics).filter(([name]) => !isRawField(name)));
      const index = batch.append(table.rowOf(reading.site, reading.device).shapeOf(metrics), reading);
      if (at >= countedPosition) gatherer.noteRecovered(batch, index);
      if (at >= rereadPosition) gatherer.expectAgain(batch, index);
    }
    position = (records.at(-1)?.position ?? end - 1) + 1;
  }
}
