import { Violation } from '../violation.ts';

/** A client that competes for the lock. */
export interface Holder {
  readonly id: number;
  /** Whether the client considers its lease valid now, by its own clock. */
  believesToHold(): boolean;
}

/** Checks a lock from outside: no two clients hold it at once, and the tokens that the resource admits never decrease. */
export class LockWatch {
  readonly #holders: Holder[] = [];
  readonly #owners = new Map<number, number>();
  #highest = 0;
  /** The highest token granted. */
  #newest = 0;
  admitted = 0;
  refused = 0;

  add(holder: Holder): void {
    this.#holders.push(holder);
  }

  /** Records that a client acquired or renewed the lock. */
  believes(holder: Holder, token: number): void {
    const owner = this.#owners.get(token);
    if (owner !== undefined && owner !== holder.id)
      throw new Violation(`token ${token} is given to ${owner} and ${holder.id}`);
    this.#owners.set(token, holder.id);
    // A new holder must get the highest token, or the resource would refuse it.
    if (token < this.#newest)
      throw new Violation(`client ${holder.id} gets the lock by token ${token} after token ${this.#newest}`);
    this.#newest = token;
    const other = this.#holders.find((one) => one !== holder && one.believesToHold());
    if (other !== undefined) {
      throw new Violation(`client ${holder.id} gets the lock by token ${token} while client ${other.id} holds it`);
    }
  }

  /** Records that the resource admitted an operation. */
  admits(token: number): void {
    this.admitted += 1;
    if (token < this.#highest) throw new Violation(`the resource admits token ${token} after token ${this.#highest}`);
    this.#highest = token;
  }

  refuses(): void {
    this.refused += 1;
  }
}
