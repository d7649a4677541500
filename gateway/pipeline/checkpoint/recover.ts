import { dirname } from 'node:path';
import type { Logger } from 'pino';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { recordDamage } from '../../../core/base/files/index.ts';
import type { DurableLog } from '../../../core/base/wal/index.ts';
import { TouchedMinutes } from '../../jobs/rollups/index.ts';
import { DedupIndex, Delivery, isReadable, Tally } from '../accounting/index.ts';
import { type BufferRecord, decodeRecord, isCounted } from '../buffer/index.ts';
import { keyOf, noteRecord } from '../ingest/index.ts';
import { Coverage, cutProgress, type ReplicationProgress } from '../replication/index.ts';
import { firstProgress, type GatewayProgress, loadProgress } from './file.ts';

const READ_BYTES = 1024 * 1024;

interface Folded {
  dedupIndex: DedupIndex;
  tally: Tally;
  /** The dedup index covers every record below this position. */
  takenPosition: number;
  replication: ReplicationProgress;
  touched: TouchedMinutes;
}

export interface Recovered extends Folded {
  delivery: Delivery;
  /** The buffer position below which the checkpoint on disk covers all records. Recovery normally replays the buffer from here. */
  checkpointPosition: number;
  /** Whether the checkpoint on disk covers positions that the buffer has lost, and will assign again. */
  isCheckpointAhead: boolean;
}

interface Replayed extends Folded {
  /** Whether the buffer had readings with sequence numbers that were appended after the checkpoint. */
  hasUncheckedTail: boolean;
}

export async function recover(progressFile: string, buffer: DurableLog, log: Logger): Promise<Recovered> {
  const progress = await loadProgress(progressFile, log).catch(async (error: unknown) => {
    if (!(error instanceof LatticeError)) throw error;
    log.error({ code: error.code, reason: error.message }, error.remedy);
    const lost = 'No reading is lost, but its list of gaps and its index of duplicates are.';
    await recordDamage(dirname(progressFile), { code: error.code, file: progressFile, lost });
    return undefined;
  });
  const delivery = new Delivery(progress?.delivery);
  // Rewinds the cursors past the end of a truncated buffer, so that the lost records are fetched from the brokers again.
  for (const partition of delivery.journals.partitions()) partition.rewind(({ to }) => to > buffer.durablePosition);
  const { hasUncheckedTail, ...folded } = await fold(startOf(progress), buffer, log);
  for (const { partitions } of delivery.journals.all.filter(isReadable)) {
    if (hasUncheckedTail) for (const partition of partitions) partition.noteUncheckedTail();
  }
  const checkpointPosition = progress?.takenPosition ?? 0;
  return { ...folded, delivery, checkpointPosition, isCheckpointAhead: checkpointPosition > buffer.durablePosition };
}

function fold(start: Folded, buffer: DurableLog, log: Logger): Promise<Replayed> {
  const { takenPosition, replication } = start;
  if (takenPosition <= buffer.durablePosition) {
    const { floor } = replication.settled;
    const isHoled = buffer.gaps.some((gap) => gap.toPosition >= floor && gap.fromPosition < takenPosition);
    // Recounts the buffered readings if the log has a damaged range, since the records in that range are lost.
    return replay(buffer, start, isHoled);
  }
  // The buffer ends before the checkpoint's position: its tail was damaged, or its folder removed. Recounts the remaining
  // records, so that the missing ones show as lost and new records at the reused positions are not mistaken for already counted
  // ones.
  const { durablePosition: end } = buffer;
  log.error(
    { code: 'BUFFER_DAMAGED', fromPosition: end, toPosition: takenPosition - 1 },
    'records at the end of the buffer are lost',
  );
  return replay(buffer, { ...start, takenPosition: end, replication: cutProgress(replication, end) }, true);
}

/** Without a checkpoint, everything in the buffer is written again. */
function startOf(progress: GatewayProgress = firstProgress(new DedupIndex())): Folded {
  const { ledger, takenPosition, replication } = progress;
  const [tally, touched] = [new Tally(progress), new TouchedMinutes(progress.touched)];
  return { dedupIndex: DedupIndex.restore(ledger), tally, takenPosition, replication, touched };
}

async function replay(buffer: DurableLog, start: Folded, mustRecount: boolean): Promise<Replayed> {
  const { dedupIndex, tally, takenPosition, replication, touched } = start;
  const settled = new Coverage(replication.settled);
  if (mustRecount) {
    dedupIndex.noteDrained();
    tally.noteDrained();
  }
  let hasUncheckedTail = false;
  let position = mustRecount ? Math.min(takenPosition, settled.floor) : takenPosition;
  while (position < buffer.durablePosition) {
    const end = buffer.durablePosition;
    const records = await buffer.read(position, READ_BYTES);
    for (const { position: at, payload } of records) {
      const record = decodeRecord(payload);
      if (at >= takenPosition) hasUncheckedTail = noteTail(start, record) || hasUncheckedTail;
      else if (!settled.has(at)) countAgain(start, record);
    }
    position = (records.at(-1)?.position ?? end - 1) + 1;
  }
  return { dedupIndex, tally, takenPosition: buffer.durablePosition, replication, touched, hasUncheckedTail };
}

/** Replays a record from after the checkpoint into the accounting. Returns whether it is a reading with a sequence number. */
function noteTail(start: Folded, record: BufferRecord): boolean {
  noteRecord(start, record);
  if (!isCounted(record)) return false;
  const { site, device, boot, seq, isPlain } = record.reading;
  if (boot === undefined || seq === undefined) return false;
  const run = start.dedupIndex.bootOf({ site, device, boot })?.run;
  if (isPlain) run?.noteRestart(record.reading, seq);
  else run?.note(record.reading, seq);
  return true;
}

function countAgain({ dedupIndex, tally }: Folded, record: BufferRecord): void {
  if (!isCounted(record) || record.reading.isPlain) return;
  const key = keyOf(record.reading);
  if (key === undefined) tally.unnumbered.buffered++;
  else dedupIndex.noteBuffered(key);
}
