/*
 * A resource limit that all accounts share. One account may use all of it, since a whole fleet may share a login. To leave room for other
 * accounts, there is a reserve above the limit. An account may draw on it only while its own use is at most HELD_PER_LEFT times the
 * remaining reserve: the dynamic threshold of Choudhury and Hahne (1998). So an account that uses half of the limit gets none of the
 * reserve, and no account can exhaust it.
 */

const RESERVE_PART = 1 / 8;
const HELD_PER_LEFT = 4;
/** Refusals are counted for this many accounts; the least recently refused is forgotten. */
const REFUSED_ACCOUNTS_MAX = 10;

export interface QuotaRefusals {
  limit: string;
  account: string;
  count: number;
}

/** The hard cap on all accounts' combined use: the limit `max`, plus a reserve above it for accounts that use little. */
export const withReserve = (max: number): number => Math.floor(max * (1 + RESERVE_PART));

export class Quota {
  max: number;
  refusedTotal = 0;
  readonly #name: string;
  readonly #held = new Map<string, number>();
  readonly #refused = new Map<string, number>();
  #used = 0;

  /** `name` says what is limited, as a plural such as "dead letters". `lattice status` prints it. */
  constructor(name: string, max: number) {
    this.#name = name;
    this.max = max;
  }

  get used(): number {
    return this.#used;
  }

  allows(account: string, amount = 1): boolean {
    const [used, held] = [this.#used + amount, (this.#held.get(account) ?? 0) + amount];
    return amount <= 0 || used <= this.max || held <= HELD_PER_LEFT * (withReserve(this.max) - used);
  }

  /** Adds to an account's use if the limit allows it, or else counts a refusal. */
  take(account: string, amount = 1): boolean {
    const isAllowed = this.allows(account, amount);
    if (isAllowed) this.add(account, amount);
    else this.noteRefusal(account);
    return isAllowed;
  }

  /** Like `take`, and releases the amount when a socket or response closes. */
  takeUntilClosed(holder: NodeJS.EventEmitter & { destroyed: boolean }, account: string, amount = 1): boolean {
    // Take nothing if the socket or response has already closed, since no `close` event would release the amount.
    if (holder.destroyed) return true;
    if (!this.take(account, amount)) return false;
    holder.once('close', () => this.add(account, -amount));
    return true;
  }

  /** Ignores the limit. A negative amount releases. */
  add(account: string, amount: number): void {
    const held = (this.#held.get(account) ?? 0) + amount;
    if (held === 0) this.#held.delete(account);
    else this.#held.set(account, held);
    this.#used += amount;
  }

  /** Forgets all use, before a recount. */
  clear(): void {
    this.#held.clear();
    this.#used = 0;
  }

  noteRefusal(account: string): void {
    this.refusedTotal++;
    const count = (this.#refused.get(account) ?? 0) + 1;
    this.#refused.delete(account);
    this.#refused.set(account, count);
    if (this.#refused.size > REFUSED_ACCOUNTS_MAX) this.#refused.delete(this.#refused.keys().next().value as string);
  }

  refusals(): QuotaRefusals[] {
    return [...this.#refused].map(([account, count]) => ({ limit: this.#name, account, count }));
  }
}

/** The named quotas of one component, such as a broker or an HTTP server, grouped so that their refusals can be reported together. */
export class Quotas {
  readonly #all = new Map<string, Quota>();

  get refusedTotal(): number {
    return [...this.#all.values()].reduce((sum, quota) => sum + quota.refusedTotal, 0);
  }

  /** Creates the quota on first use. */
  of(name: string, max: number): Quota {
    return this.#all.getOrInsertComputed(name, () => new Quota(name, max));
  }

  /** Counts a refusal at a limit that the caller enforces itself. */
  noteRefusal(name: string, account: string): void {
    this.of(name, 0).noteRefusal(account);
  }

  refusals(): QuotaRefusals[] {
    return [...this.#all.values()].flatMap((quota) => quota.refusals());
  }
}
