export {
  beginComparison,
  decodeEntries,
  forcedComparison,
  isBeginning,
  onDigest,
  onKeys,
  type RetainedMessage,
} from './comparison.ts';
export { RetainedDigest } from './retained-digest.ts';
