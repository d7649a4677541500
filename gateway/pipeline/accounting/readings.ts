import { FLAGS, NONE, type ReadingBatch, type Shape } from '../../series/index.ts';
import type { DedupIndex } from './dedup-index.ts';
import type { Tally } from './tally.ts';

export interface Account {
  dedupIndex: DedupIndex;
  tally: Tally;
}

/** Counts a buffered reading. Returns false for a duplicate or a reading from a synthetic test device. */
export function takeReading({ dedupIndex, tally }: Account, batch: ReadingBatch, index: number): boolean {
  const { device } = batch.shapes[index] as Shape;
  if (device.isProbe) return false;
  if (batch.has(index, FLAGS.plain)) return true;
  const seq = batch.seq[index] as number;
  if (seq === NONE || batch.boot[index] === NONE) {
    tally.takeUnnumbered();
    return true;
  }
  const boot = dedupIndex.bootAt(device, batch.strings[batch.boot[index] as number] as string);
  if (boot?.hasTaken === false) dedupIndex.adoptUnknown(device.key, boot, seq, batch.tsMs[index]);
  return boot === undefined || boot.take(seq) || !boot.has(seq);
}

/** Counts a reading as stored or rejected, once the stores' write quorum has decided. Do not pass a synthetic test device's reading. */
export function settleReading(
  { dedupIndex, tally }: Account,
  batch: ReadingBatch,
  index: number,
  fate: 'stored' | 'rejected',
): void {
  const boot = batch.boot[index] as number;
  const seq = batch.seq[index] as number;
  const isPlain = batch.has(index, FLAGS.plain);
  const isNumbered = !isPlain && boot !== NONE && seq !== NONE;
  if (isPlain) tally.written[fate]++;
  else tally.settle(fate, isNumbered);
  if (boot === NONE) return;
  const boots = dedupIndex.touchAt((batch.shapes[index] as Shape).device);
  if (isNumbered) boots?.get(batch.strings[boot] as string)?.settle(seq, fate);
}
