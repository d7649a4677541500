import type { Operation } from './types.ts';

/** Sentinel for no entry. */
export const NONE = -1;

/**
 * The operations not yet linearized, in Wing and Gong's structure: the calls and returns of completed operations in a doubly
 * linked list ordered by time. Any call before the first return may come next. Operations of unknown outcome never return, so
 * they are kept in a separate list, ordered by call time.
 */
export class Candidates {
  /** Entry 2i is the call of operation i and 2i + 1 its return; the last entry is the head. */
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  readonly #head: number;
  readonly #operations: readonly Operation<unknown, unknown>[];

  /** `operations` must be sorted by call time. */
  constructor(operations: readonly Operation<unknown, unknown>[]) {
    this.#operations = operations;
    this.#head = 2 * operations.length;
    this.#next = new Int32Array(this.#head + 2).fill(NONE);
    this.#previous = new Int32Array(this.#head + 2).fill(NONE);
    const completed: number[] = [];
    const unknown: number[] = [];
    operations.forEach(({ output }, index) => {
      if (output === undefined) unknown.push(2 * index);
      else completed.push(2 * index, 2 * index + 1);
    });
    // At equal times calls sort first, so that the operations overlap.
    completed.sort((one, other) => this.#timeOf(one) - this.#timeOf(other) || (one & 1) - (other & 1) || one - other);
    this.#link(this.#head, completed);
    this.#link(this.#head + 1, unknown);
  }

  /** The first call or return of a completed operation; NONE when all are linearized. */
  first(): number {
    return this.#next[this.#head]!;
  }

  firstUnknown(): number {
    return this.#next[this.#head + 1]!;
  }

  next(entry: number): number {
    return this.#next[entry]!;
  }

  /** Whether that operation of unknown outcome had begun when the completed one returned. */
  hadBegun(unknownEntry: number, returnEntry: number): boolean {
    return this.#timeOf(unknownEntry) <= this.#timeOf(returnEntry);
  }

  take(callEntry: number): void {
    this.#unlink(callEntry);
    if (this.#operations[callEntry >> 1]!.output !== undefined) this.#unlink(callEntry + 1);
  }

  /** Undoes the last take(). */
  putBack(callEntry: number): void {
    if (this.#operations[callEntry >> 1]!.output !== undefined) this.#relink(callEntry + 1);
    this.#relink(callEntry);
  }

  #timeOf(entry: number): number {
    const { invokedAt, returnedAt } = this.#operations[entry >> 1]!;
    return (entry & 1) === 0 ? invokedAt : returnedAt;
  }

  #link(head: number, entries: number[]): void {
    let last = head;
    for (const entry of entries) {
      this.#next[last] = entry;
      this.#previous[entry] = last;
      last = entry;
    }
  }

  #unlink(entry: number): void {
    const next = this.#next[entry]!;
    const previous = this.#previous[entry]!;
    this.#next[previous] = next;
    if (next !== NONE) this.#previous[next] = previous;
  }

  /** An unlinked entry keeps its pointers, so relinking in reverse order restores the list (Knuth's dancing links). */
  #relink(entry: number): void {
    const next = this.#next[entry]!;
    this.#next[this.#previous[entry]!] = entry;
    if (next !== NONE) this.#previous[next] = entry;
  }
}
