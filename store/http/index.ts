export { buildStoreApp } from './app.ts';
