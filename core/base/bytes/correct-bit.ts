const CRC32_POLYNOMIAL = 0xedb8_8320;
/** The size limit for correction. Heavier damage looks like one flipped bit with probability 8 × length / 2^32, here 1 in 512. */
const BYTES_MAX = 1024 * 1024;

/**
 * Corrects one flipped bit in place, and returns whether one explains the mismatch. `syndrome` is the stored CRC-32 XOR the computed one.
 *
 * A CRC is linear, so the syndrome depends only on how far the flipped bit is from the end, and no two distances give the same one.
 */
export function correctBit(bytes: Uint8Array, syndrome: number): boolean {
  // The bit is in the stored CRC itself.
  if ((syndrome & (syndrome - 1)) === 0) return true;
  if (bytes.length > BYTES_MAX) return false;
  let register = 1;
  for (let bit = bytes.length * 8 - 1; bit >= 0; bit--) {
    register = (register >>> 1) ^ (register & 1 ? CRC32_POLYNOMIAL : 0);
    if (register !== (syndrome | 0)) continue;
    bytes[bit >> 3] = (bytes[bit >> 3] as number) ^ (1 << (bit & 7));
    return true;
  }
  return false;
}
