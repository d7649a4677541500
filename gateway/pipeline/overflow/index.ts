export { BufferBounds, type BufferBoundsOptions } from './buffer-bounds.ts';
