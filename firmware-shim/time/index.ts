export { openShimTime } from './open.ts';
export { encodeRecord } from './record.ts';
export { Stamps } from './timestamps.ts';
