export { bufferConfigSchema, LOW_WEAR, logOptionsOf, segmentBytesOf } from './config.ts';
export { recordPlace, recordPoint } from './points.ts';
export { type LocatedRecord, RecentRecords } from './recent.ts';
export {
  type BufferRecord,
  decodeRecord,
  encodeRecord,
  isCounted,
  type Readable,
  recordText,
  unknownRecordFormat,
} from './record.ts';
export { Scrubber } from './scrubber.ts';
