const UNCOUNTED_BYTES_MAX = 8 * 1024 * 1024;
/** Beyond the 64 MiB of new buffers after which V8 starts a collection. */
const PRESSURE_BYTES = 96 * 1024 * 1024;

let uncountedBytes = 0;

/**
 * To be called when this thread has dropped tables. V8 does not count shared memory, so a thread with little other garbage would keep
 * one sealed head after the other. It does count an ordinary buffer, which takes no memory while nothing is written to it.
 */
export function collectDroppedTables(bytes: number): void {
  uncountedBytes += bytes;
  if (uncountedBytes < UNCOUNTED_BYTES_MAX) return;
  uncountedBytes = 0;
  // Once the caller's own references are gone.
  setImmediate(() => {
    try {
      void new ArrayBuffer(PRESSURE_BYTES);
    } catch {
      // V8 has collected all that it can before it refuses an allocation.
    }
  });
}
