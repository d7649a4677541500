export { LogRing } from './log-ring.ts';
export { openShimCalls, type ShimCalls } from './shim-calls.ts';
