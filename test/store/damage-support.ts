import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The chunk files of a store's folder, the largest first. */
export function chunkFiles(dataDir: string): string[] {
  const paths = readdirSync(join(dataDir, 'chunks')).map((name) => join(dataDir, 'chunks', name));
  return paths.sort((a, b) => statSync(b).size - statSync(a).size);
}

export function editFile(path: string, edit: (bytes: Buffer) => unknown): void {
  const bytes = readFileSync(path);
  edit(bytes);
  writeFileSync(path, bytes);
}

export function flipBit(path: string, bit: number): void {
  editFile(path, (bytes) => bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3));
}

/** Corrupts the first chunk of at least 256 points beyond repair, and returns its point count. */
export function spoilFirstChunk(path: string): number {
  const bytes = readFileSync(path);
  let offset = 0;
  while (bytes.readUInt32LE(offset + 16) < 256) offset += 48 + bytes.readUInt32LE(offset + 8);
  writeFileSync(path, bytes.fill(0xa5, offset + 64, offset + 96));
  return bytes.readUInt32LE(offset + 16);
}
