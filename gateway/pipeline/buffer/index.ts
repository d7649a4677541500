export { bufferConfigSchema, LOW_WEAR, logOptionsOf, segmentBytesOf, syncOptionsOf } from './config.ts';
export { recordPlace, recordPoint } from './points.ts';
export type { Block } from './recent.ts';
export {
  type BufferRecord,
  decodeRecord,
  encodeRecord,
  encodeRecords,
  isCounted,
  type Readable,
  recordText,
  unknownRecordFormat,
} from './record.ts';
export { RecordBuffer } from './record-buffer.ts';
export { Scrubber } from './scrubber.ts';
export { decodeSlice, type LocatedRecord, recordsOf, type Slice, type Span } from './slice.ts';
