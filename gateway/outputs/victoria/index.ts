export { measuredFields } from './admission.ts';
export { VictoriaStore } from './store.ts';
