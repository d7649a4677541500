export { type KeptLetter, KeptLetters, unknownLetterFormat } from './kept.ts';
export { type Choice, discard, type ReplayResult, replay } from './replay.ts';
export { DeadLetters } from './told.ts';
