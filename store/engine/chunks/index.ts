export { ChunkCache } from './cache.ts';
export { ChunkFile } from './file.ts';
export { checkChunkFormat, isPlainChunkFile } from './format.ts';
export { isMarkedDamaged, removeChunkFile } from './index-copy.ts';
export { ChunkFileWriter } from './writer.ts';
