export { CHECKPOINT, checkCheckpointFormat, encodeChunks, readCheckpoint } from './checkpoint-file.ts';
export { openIncarnation, readIncarnation, renewIncarnation } from './incarnation.ts';
export { replayJournal } from './recovery.ts';
export { type BeforeRouting, BrokerStore, type Committed, type StoreOptions } from './store.ts';
