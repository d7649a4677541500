export { forgetRaftStorage } from './forget.ts';
export { checkRaftFormat } from './format.ts';
export { openRaftStorage, type RaftStorage } from './raft-storage.ts';
export { decodeRecord, encodeRecord, type LogRecord } from './records.ts';
export { type Remains, readRemains, replaceRaftStorage } from './remains.ts';
export { Replay } from './replay.ts';
