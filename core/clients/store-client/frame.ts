const WORD_BYTES = 8;

/*
 * A store's binary response: a u32 header length, a JSON header, then columns of doubles with the header's `lengths`.
 * Doubles are in native byte order, assumed little-endian.
 */
export function encodeFrame(header: object, columns: readonly Float64Array[]): Buffer {
  const lengths = columns.map(({ length }) => length);
  const text = Buffer.from(JSON.stringify({ ...header, lengths }));
  const start = startOf(text.length);
  const frame = Buffer.alloc(start + lengths.reduce((sum, length) => sum + length, 0) * WORD_BYTES);
  frame.writeUInt32LE(text.length, 0);
  frame.set(text, 4);
  let at = start;
  for (const column of columns) {
    frame.set(new Uint8Array(column.buffer, column.byteOffset, column.byteLength), at);
    at += column.byteLength;
  }
  return frame;
}

/** Throws on an invalid frame. */
export function decodeFrame(frame: Buffer): { header: unknown; columns: Float64Array[] } {
  const textEnd = 4 + frame.readUInt32LE(0);
  const header = JSON.parse(frame.toString('utf8', 4, textEnd)) as { lengths: number[] };
  let at = startOf(textEnd - 4);
  const columns = header.lengths.map((length) => {
    const end = at + length * WORD_BYTES;
    if (end > frame.length) throw new RangeError('the frame is truncated');
    // Copied, since a Float64Array must be 8-byte aligned.
    const column = new Float64Array(new Uint8Array(frame.subarray(at, end)).buffer);
    at = end;
    return column;
  });
  return { header, columns };
}

function startOf(textBytes: number): number {
  return Math.ceil((4 + textBytes) / WORD_BYTES) * WORD_BYTES;
}
