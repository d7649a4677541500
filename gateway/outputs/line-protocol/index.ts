export { writeInBatches } from './batches.ts';
export { encodePoint } from './encode.ts';
export { LineWriter } from './line-writer.ts';
export { Lines } from './lines.ts';
