export { LogRing } from './log-ring.ts';
export { openShimCalls } from './shim-calls.ts';
