export { LineProtocolStore } from './store.ts';
