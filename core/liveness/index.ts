export { type Liveness, livenessOf, type SilenceLimit } from './state.ts';
