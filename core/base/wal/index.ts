export { encryptSegments, plainSegments } from './encrypt.ts';
export { checkLogFormat } from './format.ts';
export { diskError, type LogFile, type LogFs } from './fs.ts';
export { type LogDeps, openLog, type SegmentedLog } from './log.ts';
export { nodeLogFs } from './node-fs.ts';
export { runBytes } from './run.ts';
export type { AppendWaiter, DurableLog, LogCursor, LogGap, LogOptions, LogRecord, RecordRun } from './types.ts';
export { Waiters } from './waiters.ts';
