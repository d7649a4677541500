import { useLayoutEffect, useState } from 'preact/hooks';

/** An observable value shared by the page; `useStore` re-renders on changes. */
export class Store<Value> {
  #value: Value;
  readonly #listeners = new Set<() => void>();

  constructor(value: Value) {
    this.#value = value;
  }

  get value(): Value {
    return this.#value;
  }

  set(value: Value): void {
    this.#value = value;
    for (const listener of this.#listeners) listener();
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

export function useStore<Value>(store: Store<Value>): Value {
  const [, setSeen] = useState({ value: store.value });
  useLayoutEffect(() => {
    const update = (): void => setSeen((seen) => (seen.value === store.value ? seen : { value: store.value }));
    update();
    return store.subscribe(update);
  }, [store]);
  return store.value;
}
