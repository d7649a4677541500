export { BufferBounds, type BufferBoundsOptions } from './buffer-limits.ts';
