export { forgetRaftStorage, markRolledBack } from './forget.ts';
export { checkRaftFormat } from './format.ts';
export { type IntactParts, readIntactParts, replaceRaftStorage } from './intact-parts.ts';
export { openRaftStorage, type RaftStorage } from './raft-storage.ts';
export { decodeRecord, encodeRecord, type LogRecord } from './records.ts';
export { Replay } from './replay.ts';
