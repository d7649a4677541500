import { isRawField } from '../../../core/protocol/index.ts';
import type { DurableLog } from '../../../core/wal/index.ts';
import { decodeRecord, isCounted } from '../../pipeline/buffer/index.ts';
import { ReadingBatch, SeriesTable } from '../../series/index.ts';
import type { Gatherer } from './gatherer.ts';

const READ_BYTES = 1024 * 1024;

/** After a crash, counts the last seconds of readings that were buffered but not yet in the statistics. */
export async function countLeftOver(
  buffer: Pick<DurableLog, 'read' | 'durablePosition'>,
  gatherer: Pick<Gatherer, 'countedPosition' | 'noteRecovered'>,
): Promise<void> {
  const end = buffer.durablePosition;
  let position = gatherer.countedPosition ?? end;
  const table = new SeriesTable();
  while (position < end) {
    const batch = new ReadingBatch();
    const records = await buffer.read(position, READ_BYTES);
    for (const { position: at, payload } of records) {
      const record = decodeRecord(payload);
      if (at < position || !isCounted(record)) continue;
      const { reading } = record;
      const metrics = Object.fromEntries(Object.entries(reading.metrics).filter(([name]) => !isRawField(name)));
      batch.append(table.rowOf(reading.site, reading.device).shapeOf(metrics), reading);
    }
    gatherer.noteRecovered(batch);
    position = (records.at(-1)?.position ?? end - 1) + 1;
  }
}
