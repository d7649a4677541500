import { siblingsOf } from '../core/doc.ts';
import type { StateValue } from '../core/path.ts';
import type { ReplicaId } from '../core/version-vector.ts';
import type { DocRef } from './doc-ref.ts';

export interface WindowCell {
  window: string;
  replica: ReplicaId;
  value: StateValue;
  /** When it was written last. */
  stampMs: number;
}

/**
 * Statistics that each replica gathers for itself, in one cell per window: a cell is replaced by its next version, and cells are folded when
 * somebody asks. To merge sketches as they arrive would count twice what arrives twice.
 */
export class WindowCells {
  readonly #at: DocRef;

  constructor(at: DocRef, name: string) {
    this.#at = at.at(name);
  }

  /** This replica's own cell. */
  get(window: string): StateValue | undefined {
    return this.#at.first('%', window, this.#at.state.replica)?.value;
  }

  /** Replaces this replica's cell; undefined takes it away. */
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

  /** Takes one cell away, as of a replica that is gone. */
  dropCell({ window, replica }: Pick<WindowCell, 'window' | 'replica'>): void {
    this.#at.write('%', [window, replica], undefined);
  }
}
