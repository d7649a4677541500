export { InfluxBucket } from './bucket.ts';
export { InfluxStore } from './store.ts';
