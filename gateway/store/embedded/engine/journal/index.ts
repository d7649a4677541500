export { type Change, decodeRecord, encodeChange, encodeWrite } from './record.ts';
