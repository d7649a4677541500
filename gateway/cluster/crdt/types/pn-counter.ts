import { siblingsOf } from '../core/doc.ts';
import type { Entry } from '../core/entry.ts';
import type { DocRef } from './doc-ref.ts';

/**
 * A positive-negative counter: each replica counts in a cell of its own, so that no addition is lost or counted twice. A reset takes the
 * cells away that were observed; a cell that is counted in meanwhile stays, whole.
 *
 * Two versions of one cell stand side by side when its replica has forgotten the later one, as with a disk from a backup, and counted on. Both
 * have what was counted before, so the greater of each part counts: what was added until the replica heard of it is lost, and nothing doubled.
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

  /** By a whole number, of either sign. */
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
