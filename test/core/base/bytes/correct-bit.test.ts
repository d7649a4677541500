import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { correctBit } from '../../../../core/base/bytes/index.ts';

const original = Buffer.from('reading,device=cellar temperature=4.25 1760000000000000000');

function flipped(...bits: number[]): Buffer {
  const bytes = Buffer.from(original);
  for (const bit of bits) bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
  return bytes;
}

test('corrects any one bit of the bytes or of their CRC', () => {
  for (let bit = 0; bit < original.length * 8; bit++) {
    const bytes = flipped(bit);
    expect(correctBit(bytes, crc32(bytes) ^ crc32(original))).toBe(true);
    expect(bytes).toEqual(original);
  }
  for (let bit = 0; bit < 32; bit++) {
    const bytes = flipped();
    expect(correctBit(bytes, 1 << bit)).toBe(true);
    expect(bytes).toEqual(original);
  }
});

test('leaves two flipped bits alone', () => {
  for (let bit = 1; bit < original.length * 8; bit++) {
    const bytes = flipped(0, bit);
    expect(correctBit(bytes, crc32(bytes) ^ crc32(original))).toBe(false);
    expect(bytes).toEqual(flipped(0, bit));
  }
});
