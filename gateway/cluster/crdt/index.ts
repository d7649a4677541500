export type { Place, StateValue } from './core/index.ts';
export { JsonDoc } from './json-doc.ts';
export type { SharedStateOptions } from './options.ts';
export { SharedState } from './shared-state.ts';
export { checkStateFormat, readCheckpoint, StateStore } from './storage/index.ts';
export { type SyncMessage, siteName } from './sync/index.ts';
export { AwMap, DocRef, MvRegister, PnCounter, type WindowCell, WindowCells } from './types/index.ts';
export { packLarge, packMessage, SYNC_BYTES_MAX, unpackMessage } from './wire.ts';
