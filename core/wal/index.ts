export { encryptSegments, plainSegments } from './encrypt.ts';
export { checkLogFormat } from './format.ts';
export { diskError, type LogFile, type LogFs } from './fs.ts';
export type { GroupCounters } from './group-commit.ts';
export { type LogDeps, openLog, type SegmentedLog } from './log.ts';
export { nodeLogFs } from './node-fs.ts';
export type { AppendWaiter, DurableLog, LogCursor, LogGap, LogOptions, LogRecord } from './types.ts';
