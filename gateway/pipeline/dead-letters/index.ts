export {
  DeadLetterStore,
  MESSAGE_BYTES_MAX,
  type MessageLetter,
  type StoredDeadLetter,
  unknownLetterFormat,
} from './dead-letter-store.ts';
export { DeadLetters } from './dead-letters.ts';
export { type Choice, discard, type ReplayResult, replay } from './replay.ts';
