import { siblingsOf } from '../core/entry.ts';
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
 * Statistics with one value (cell) per replica and time window. An update replaces the replica's cell, and readers merge the
 * cells. Merging on arrival instead would count a duplicate delivery twice.
 */
export class WindowCells {
  readonly #at: DocRef;

  constructor(at: DocRef, name: string) {
    this.#at = at.at(name);
  }

  get(window: string): StateValue | undefined {
    return this.#at.first('%', window, this.#at.state.replica)?.value;
  }

  /** Replaces this replica's statistics for the time window; undefined removes them. */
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

  /** Removes one replica's statistics for one time window, e.g. those of a retired replica. */
  dropCell({ window, replica }: Pick<WindowCell, 'window' | 'replica'>): void {
    this.#at.write('%', [window, replica], undefined);
  }
}
