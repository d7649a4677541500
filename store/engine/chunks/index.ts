export { ChunkCache } from './cache.ts';
export { type FieldIndex, indexFields, mayHaveField, readFieldIndex, writeFieldIndex } from './field-index.ts';
export { ChunkFile } from './file.ts';
export { checkChunkFormat, isPlainChunkFile } from './format.ts';
export { isMarkedDamaged, removeChunkFile, tryRead, tryWrite } from './index-copy.ts';
export { shortenChunkFile } from './shorten.ts';
export { ChunkFileWriter } from './writer.ts';
