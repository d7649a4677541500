import { isThere } from '../core/state.ts';
import type { DocRef } from './doc-ref.ts';

/** An observed-remove set of strings: an add wins over a concurrent remove. */
export class AwSet {
  readonly #at: DocRef;

  constructor(at: DocRef, name: string) {
    this.#at = at.at(name);
  }

  has(element: string): boolean {
    return isThere(this.#at.first('+', element));
  }

  /** The elements, sorted by UTF-16 code units. */
  values(): string[] {
    const elements: string[] = [];
    for (const { first, rest } of this.#at.below('+')) {
      if (rest.length === 1 && isThere(first)) elements.push(rest[0] as string);
    }
    return elements.sort();
  }

  add(element: string): void {
    this.#at.write('+', [element], true);
  }

  /** Removes the element. An add made concurrently on another replica survives. */
  delete(element: string): void {
    this.#at.write('+', [element], undefined);
  }
}
