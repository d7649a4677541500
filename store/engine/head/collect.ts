const UNCOUNTED_BYTES_MAX = 8 * 1024 * 1024;
/** The size of the dummy buffer that triggers a GC: more than the 64 MiB of new buffers after which V8 starts one. */
const PRESSURE_BYTES = 96 * 1024 * 1024;

let uncountedBytes = 0;

/**
 * Triggers a GC after this thread drops in-memory tables, by allocating a large untouched buffer, which costs no memory. V8
 * ignores shared memory, so flushed tables would otherwise pile up on a thread with little other garbage.
 */
export function collectDroppedTables(bytes: number): void {
  uncountedBytes += bytes;
  if (uncountedBytes < UNCOUNTED_BYTES_MAX) return;
  uncountedBytes = 0;
  // Deferred until the caller has dropped its references.
  setImmediate(() => {
    try {
      // The bundler would remove an unused `new ArrayBuffer`.
      Reflect.construct(ArrayBuffer, [PRESSURE_BYTES]);
    } catch {
      // A refused allocation has already triggered a full GC.
    }
  });
}
