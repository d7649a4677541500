import type { Entry } from '../core/entry.ts';
import { siblingsOf } from '../core/entry.ts';
import type { DocRef } from './doc-ref.ts';

/**
 * A PN-counter: each replica counts in its own cell, so no increment is lost or doubled. A reset removes the observed cells; a
 * concurrently updated cell survives whole.
 *
 * A cell has two concurrent versions if its replica lost the later one, e.g. by restoring a backup, and kept counting. Both
 * include the earlier count, so the maximum of each part is used. Increments made before the replica noticed are lost, but
 * nothing is doubled.
 */
export class PnCounter {
  readonly #at: DocRef;

  constructor(at: DocRef, name: string) {
    this.#at = at.at(name);
  }

  get value(): number {
    let sum = 0;
    for (const { first } of this.#at.below('#')) {
      const [up, down] = cellOf(first);
      sum += up - down;
    }
    return sum;
  }

  /** Adds an integer, positive or negative, to this replica's share of the counter. */
  add(amount: number): void {
    if (!Number.isSafeInteger(amount)) throw new RangeError(`${amount} is not an integer.`);
    const { replica } = this.#at.state;
    const [up, down] = cellOf(this.#at.first('#', replica));
    this.#at.write('#', [replica], amount >= 0 ? [up + amount, down] : [up, down - amount]);
  }

  reset(): void {
    this.#at.clear();
  }
}

type Cell = [up: number, down: number];

function cellOf(first: Entry | undefined): Cell {
  const cell: Cell = [0, 0];
  for (const { value } of siblingsOf(first)) {
    const [up, down] = Array.isArray(value) ? value : [];
    if (typeof up !== 'number' || typeof down !== 'number') continue;
    cell[0] = Math.max(cell[0], up);
    cell[1] = Math.max(cell[1], down);
  }
  return cell;
}
