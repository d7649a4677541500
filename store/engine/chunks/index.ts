export { ChunkCache } from './cache.ts';
export { ChunkFile, checkChunkFormat } from './file.ts';
export { ChunkFileWriter } from './writer.ts';
