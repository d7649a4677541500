import { siblingsOf } from '../core/doc.ts';
import type { StateValue } from '../core/path.ts';
import type { ReplicaId } from '../core/version-vector.ts';
import type { DocRef } from './doc-ref.ts';

export interface WindowCell {
  window: string;
  replica: ReplicaId;
  value: StateValue;
  stampMs: number;
}

/**
 * Per-replica statistics, one cell per window. Each update replaces the cell, and cells are merged on read. Merging sketches on
 * arrival would count a duplicate delivery twice.
 */
export class WindowCells {
  readonly #at: DocRef;

  constructor(at: DocRef, name: string) {
    this.#at = at.at(name);
  }

  get(window: string): StateValue | undefined {
    return this.#at.first('%', window, this.#at.state.replica)?.value;
  }

  /** Replaces this replica's cell; undefined removes it. */
  set(window: string, value: StateValue | undefined): void {
    this.#at.write('%', [window, this.#at.state.replica], value);
  }

  *cells(): Generator<WindowCell> {
    for (const { first, rest } of this.#at.below('%')) {
      const [window, replica] = rest;
      if (window === undefined || replica === undefined) continue;
      for (const { value, stampMs } of siblingsOf(first)) {
        if (value !== undefined) yield { window, replica, value, stampMs };
      }
    }
  }

  /** Removes one cell, e.g. that of a retired replica. */
  dropCell({ window, replica }: Pick<WindowCell, 'window' | 'replica'>): void {
    this.#at.write('%', [window, replica], undefined);
  }
}
