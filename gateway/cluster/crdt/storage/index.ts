export { frames as checkpointFrames } from './checkpoint.ts';
export { checkStateFormat, StateStore } from './state-store.ts';
