export { BufferLimits, type BufferLimitsOptions } from './buffer-limits.ts';
