export { type Change, decodeRecord, encodeChange, encodeWrite, unknownRecordFormat } from './record.ts';
