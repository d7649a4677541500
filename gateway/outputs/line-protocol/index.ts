export { type SendLines, writeInBatches, writeReadingLines } from './batches.ts';
export { encodeLine, encodePoint, encodeSeries } from './encode.ts';
export { LineWriter } from './line-writer.ts';
export { Lines } from './lines.ts';
export { PartialWrites } from './partial-writes.ts';
