import { isThere } from '../core/state.ts';
import type { DocRef } from './doc-ref.ts';

/** An observed-remove set of texts: an element that is added while another removes it stays. */
export class AwSet {
  readonly #at: DocRef;

  constructor(at: DocRef, name: string) {
    this.#at = at.at(name);
  }

  has(element: string): boolean {
    return isThere(this.#at.first('+', element));
  }

  /** In the order of their code units. */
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

  /** What was added without this replica knowing of it stays. */
  delete(element: string): void {
    this.#at.write('+', [element], undefined);
  }
}
