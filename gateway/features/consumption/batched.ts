/** Combines the calls of one turn of the event loop that have the same key. `run` returns a result for each item, in order. */
export function batched<Item, Result>(sizeMax: number, run: (items: [Item, ...Item[]]) => Promise<Result[]>) {
  const open = new Map<string, { items: Item[]; results: Promise<Result[]> }>();
  return async (item: Item, key = ''): Promise<Result> => {
    let batch = open.get(key);
    if (batch === undefined || batch.items.length >= sizeMax) {
      const items: Item[] = [];
      const results = new Promise(setImmediate).then(() => {
        open.delete(key);
        return run(items as [Item]);
      });
      batch = { items, results };
      open.set(key, batch);
    }
    const at = batch.items.push(item) - 1;
    return (await batch.results)[at] as Result;
  };
}
