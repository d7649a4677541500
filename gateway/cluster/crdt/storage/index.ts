export { frames as checkpointFrames, readCheckpoint } from './checkpoint.ts';
export { checkStateFormat, StateStore } from './state-store.ts';
