export { type SendLines, writeInBatches, writeReadingLines } from './batches.ts';
export { LineWriter } from './line-writer.ts';
export { Lines } from './lines.ts';
export { PartialWrites } from './partial-writes.ts';
export { TS_MS_MAX } from './write-reading.ts';
