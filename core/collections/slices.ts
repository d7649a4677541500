const SLICE_ITEMS = 500;
let lastTurn: Promise<unknown> = Promise.resolve();

/** Lets the event loop run. Callers resume one per turn, so that many long requests delay a PUBACK no more than one does. */
export async function nextTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => new Promise(setImmediate));
  await lastTurn;
}

/** Reads a lazy iterable in slices, and lets the event loop run between them, so that a large fleet does not delay a PUBACK. */
export async function* inSlices<T>(items: Iterable<T>): AsyncGenerator<T[]> {
  let slice: T[] = [];
  for (const item of items) {
    if (slice.push(item) < SLICE_ITEMS) continue;
    yield slice;
    slice = [];
    await nextTurn();
  }
  if (slice.length > 0) yield slice;
}
