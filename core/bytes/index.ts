export { asBuffer } from './as-buffer.ts';
export { ByteReader } from './byte-reader.ts';
export { type ByteEntry, ByteTable, isKey } from './byte-table.ts';
export { ByteWriter } from './byte-writer.ts';
export { correctBit } from './correct-bit.ts';
export { FrameCutter } from './frame-cutter.ts';
export { decodeJson, tryParseJson } from './json.ts';
export { splitLines } from './lines.ts';
export { release } from './release.ts';
