const SLICE_ITEMS = 500;
let lastTurn: Promise<unknown> = Promise.resolve();

/** Lets the event loop run. Callers resume one per turn, so that many long requests delay a PUBACK no more than one does. */
export async function nextTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => new Promise(setImmediate));
  await lastTurn;
}

/**
 * Reads a lazy iterable in slices, and lets the event loop run between them, so that a large fleet does not delay a PUBACK.
 * An undefined item stands for work without a result, and is dropped.
 */
export async function* inSlices<T>(items: Iterable<T | undefined>): AsyncGenerator<T[]> {
  let [slice, count]: [T[], number] = [[], 0];
  for (const item of items) {
    if (item !== undefined) slice.push(item);
    if (++count % SLICE_ITEMS !== 0) continue;
    if (slice.length > 0) yield slice;
    slice = [];
    await nextTurn();
  }
  if (slice.length > 0) yield slice;
}
