export { checkStateFormat, StateStore } from './state-store.ts';
