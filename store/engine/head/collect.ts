const UNCOUNTED_BYTES_MAX = 8 * 1024 * 1024;
/** Beyond the 64 MiB of new buffers after which V8 starts a collection. */
const PRESSURE_BYTES = 96 * 1024 * 1024;

let uncountedBytes = 0;

/**
 * Triggers a GC after this thread drops tables. V8 ignores shared memory, so sealed heads would pile up on a thread with little
 * other garbage. It does count an ordinary buffer, which costs no memory while untouched.
 */
export function collectDroppedTables(bytes: number): void {
  uncountedBytes += bytes;
  if (uncountedBytes < UNCOUNTED_BYTES_MAX) return;
  uncountedBytes = 0;
  // Deferred until the caller has dropped its references.
  setImmediate(() => {
    try {
      void new ArrayBuffer(PRESSURE_BYTES);
    } catch {
      // A refused allocation has already triggered a full GC.
    }
  });
}
