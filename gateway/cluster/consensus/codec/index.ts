export { readEntry, writeEntry } from './entry.ts';
export { decodeMessage, encodeMessage } from './message.ts';
export {
  decodeSnapshotMetadata,
  encodeSnapshotMetadata,
} from './state.ts';
