export { ChunkCache } from './cache.ts';
export { ChunkFile, checkChunkFormat, isPlainChunkFile } from './file.ts';
export { ChunkFileWriter } from './writer.ts';
