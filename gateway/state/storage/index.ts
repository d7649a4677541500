export { StateStore } from './state-store.ts';
