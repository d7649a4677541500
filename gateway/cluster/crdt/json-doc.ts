import type { SharedState } from './shared-state.ts';

/** A document whose leaves are whole JSON values, of which the last write wins. */
export class JsonDoc {
  readonly #shared: Pick<SharedState, 'state' | 'write'>;
  readonly #place: { collection: string; key: string };

  constructor(shared: Pick<SharedState, 'state' | 'write'>, collection: string, key: string) {
    this.#shared = shared;
    this.#place = { collection, key };
  }

  read<T>(leaf: string): T | undefined {
    return this.#shared.state.leaf({ ...this.#place, leaf })?.value as T | undefined;
  }

  /** The leaves that start with the prefix, by their whole names. */
  entries<T>(prefix: string): [leaf: string, value: T][] {
    const leaves = this.#shared.state.doc(this.#place.collection, this.#place.key)?.leaves() ?? [];
    return [...leaves].flatMap(({ leaf, value }) => (leaf.startsWith(prefix) && value ? [[leaf, value as T]] : []));
  }

  /** Returns whether the value is new. Undefined removes the leaf. */
  write(leaf: string, value: unknown): boolean {
    const text = JSON.stringify(value);
    if (text === JSON.stringify(this.read(leaf))) return false;
    this.#shared.write({ ...this.#place, leaf }, text && JSON.parse(text));
    return true;
  }
}
