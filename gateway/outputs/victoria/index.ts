export { VictoriaStore } from './store.ts';
