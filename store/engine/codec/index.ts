export { Chunk, writeChunk } from './chunk.ts';
export { SectionWriter } from './words.ts';
