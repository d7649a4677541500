const SLICE_ITEMS = 500;

/** Reads a lazy iterable in slices, and lets the event loop run between them, so that a large fleet does not delay a PUBACK. */
export async function* inSlices<T>(items: Iterable<T>): AsyncGenerator<T[]> {
  let slice: T[] = [];
  for (const item of items) {
    if (slice.push(item) < SLICE_ITEMS) continue;
    yield slice;
    slice = [];
    await new Promise(setImmediate);
  }
  if (slice.length > 0) yield slice;
}
