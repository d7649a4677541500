export { sharedStore } from './shared-store.ts';
