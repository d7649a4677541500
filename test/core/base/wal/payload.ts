/** A payload that contains its index, so that a mixed-up record is detected. */
export function payloadOf(index: number, bytes = 24): Buffer {
  return Buffer.from(`record ${index} `.padEnd(bytes, 'abcdefgh'));
}
