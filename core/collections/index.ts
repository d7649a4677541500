export { BucketSums } from './bucket-sums.ts';
export { getOrCreate } from './get-or-create.ts';
export { inSlices } from './slices.ts';
