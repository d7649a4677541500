export { openShimTime } from './open.ts';
export { encodeRecord } from './record.ts';
export { Timestamps } from './timestamps.ts';
