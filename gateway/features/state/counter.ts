import { LatticeError } from '../../../core/base/errors/index.ts';
import { HOUR_MS } from '../../../core/base/time/index.ts';
import { type DocRef, PnCounter } from '../../cluster/crdt/index.ts';

/*
 * A PN-counter whose additions a client may retry at another replica, even across a partition.
 *
 * With each addition, a replica stores a receipt: the writer's id, its sequence number and the amount. A replica that has the receipt skips
 * the retry. One that lacks it counts again, and writes its own. Once the two have merged, both receipts are visible, and readers
 * subtract the surplus. A writer's next addition replaces its receipt, so a client takes a new id after each retry.
 */

const RECEIPTS = 'receipts';
/** Beyond this, the oldest receipt is dropped, even in a partition. */
const RECEIPTS_MAX = 1_000;
/** Far longer than a client keeps retrying. */
const RECEIPT_MS = HOUR_MS;

interface Receipt {
  /** The writer and the replica. */
  path: string[];
  sequence: number;
  amount: number;
  atMs: number;
}

export interface Addition {
  amount: number;
  id?: { writer: string; sequence: number } | undefined;
}

export class RetriedCounter {
  readonly #cells: PnCounter;
  readonly #receipts: DocRef;

  constructor(doc: DocRef) {
    this.#cells = new PnCounter(doc, 'counter');
    this.#receipts = doc.at(RECEIPTS);
  }

  get value(): number {
    return this.#additions().reduce((sum, all) => sum - (all.length - 1) * all[0].amount, this.#cells.value);
  }

  /** Drops the receipts that no retry can need any more. `isSynced`: whether this replica has the writes of all others. */
  trim(nowMs: number, isSynced: boolean): void {
    // The receipts of an addition that was counted twice are its correction, and so stay.
    const single = this.#additions().flatMap((all) => (all.length === 1 ? all : []));
    for (const [rank, { path, atMs }] of single.sort((a, b) => b.atMs - a.atMs).entries())
      if (rank >= RECEIPTS_MAX || (isSynced && nowMs - atMs > RECEIPT_MS)) this.#receipts.write('~', path, undefined);
  }

  /** Whether the addition needs a new receipt here. */
  grows({ id }: Addition): boolean {
    return id !== undefined && this.#receipts.first('~', id.writer, this.#receipts.state.replica)?.value === undefined;
  }

  /** Throws STATE_VALUE_INVALID. */
  add({ amount, id }: Addition, nowMs: number): void {
    const additions = this.#additions();
    if (id && additions.some(([{ path, sequence }]) => path[0] === id.writer && sequence >= id.sequence)) return;
    if (!Number.isSafeInteger(this.#cells.value + amount))
      throw new LatticeError('STATE_VALUE_INVALID', 'A counter must stay within ±2^53.');
    this.#cells.add(amount);
    if (id) this.#receipts.write('~', [id.writer, this.#receipts.state.replica], [id.sequence, amount, nowMs]);
  }

  /** The receipts of each addition. */
  #additions(): [Receipt, ...Receipt[]][] {
    const receipts = this.#receipts.below('~').flatMap(({ first: { value }, rest }): Receipt[] => {
      if (value === undefined) return [];
      const [sequence, amount, atMs] = value as [number, number, number];
      return [{ path: rest, sequence, amount, atMs }];
    });
    const groups = Map.groupBy(receipts, ({ path, sequence }) => `${path[0]} ${sequence}`);
    return [...groups.values()] as [Receipt, ...Receipt[]][];
  }
}
