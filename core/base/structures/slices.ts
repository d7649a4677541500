const SLICE_ITEMS = 500;
let lastTurn: Promise<unknown> = Promise.resolve();

/**
 * Yields to the event loop. Only one waiting caller resumes per iteration, so many long tasks together delay other I/O, such as MQTT
 * acknowledgements, no more than one task does.
 */
export async function nextTurn(): Promise<void> {
  lastTurn = lastTurn.then(() => new Promise(setImmediate));
  await lastTurn;
}

/**
 * Reads a lazy iterable in slices, and yields to the event loop between them, so that a long iteration does not block other I/O. An
 * undefined item counts toward the slice's size but is omitted, so the iterable can report work that had no result.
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
