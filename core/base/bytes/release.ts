/** Smaller buffers may come from Node's shared pool, and are not worth freeing. */
const BYTES_MIN = 16 * 1024;

/**
 * Frees a large buffer now; it and every view of it are empty afterwards. Left to the collector, each few dozen megabytes of
 * dead buffers cost a full garbage collection. Does nothing for a view of a larger buffer.
 */
export function release({ buffer, byteLength }: Uint8Array): void {
  if (byteLength >= BYTES_MIN && byteLength === buffer.byteLength && buffer instanceof ArrayBuffer) buffer.transfer(0);
}
