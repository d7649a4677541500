import type { Claim } from './claim.ts';
import type { Suspicion } from './suspicion.ts';

/** This gateway's view of another member. Times are on the local monotonic clock. */
export interface MemberView extends Claim {
  sinceMs: number;
  /** When the last message from the member itself arrived, if any. */
  heardMs: number | undefined;
  /** Set while the member is suspect. */
  suspicion: Suspicion | undefined;
}

export function isLive(view: MemberView | undefined): boolean {
  return view?.state === 'alive' || view?.state === 'suspect';
}

/**
 * The other cluster members by name. A new member counts as alive until probes show otherwise. A removed member's state is kept
 * for a while, in case it returns.
 */
export class MemberTable {
  readonly #own: string;
  readonly #forgetMs: number;
  readonly #views = new Map<string, MemberView>();
  readonly #removed = new Map<string, { view: MemberView; untilMs: number }>();
  #names: string[] = [];

  constructor(own: string, forgetMs: number) {
    this.#own = own;
    this.#forgetMs = forgetMs;
  }

  /** The other members' names, in the order of the cluster's member list. */
  get names(): readonly string[] {
    return this.#names;
  }

  /** Number of alive or suspect members, including this gateway. */
  get liveCount(): number {
    let count = 1;
    for (const view of this.#views.values()) if (isLive(view)) count += 1;
    return count;
  }

  get(name: string): MemberView | undefined {
    return this.#views.get(name);
  }

  all(): IterableIterator<MemberView> {
    return this.#views.values();
  }

  wasRemoved(name: string): boolean {
    return this.#removed.has(name);
  }

  /** Sets the members, or none if this gateway is not among them. Returns the added and removed names. */
  setNames(agreed: readonly string[], nowMs: number): { added: string[]; removed: string[] } {
    const wanted = new Set(agreed.includes(this.#own) ? agreed.filter((name) => name !== this.#own) : []);
    const removed = [...this.#views.values()].filter(({ name }) => !wanted.has(name));
    for (const view of removed) {
      this.#views.delete(view.name);
      view.suspicion = undefined;
      this.#removed.set(view.name, { view, untilMs: nowMs + this.#forgetMs });
    }
    const added = [...wanted].filter((name) => !this.#views.has(name));
    for (const name of added) this.#views.set(name, this.#recall(name, nowMs));
    this.#names = [...wanted];
    return { added, removed: removed.map(({ name }) => name) };
  }

  /** When forget() must next be called, to drop the expired state of a removed member. */
  get forgetDueMs(): number {
    const [first] = this.#removed.values();
    return first?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  forget(nowMs: number): void {
    for (const [name, { untilMs }] of this.#removed) if (untilMs <= nowMs) this.#removed.delete(name);
  }

  /** Restores a returning member's state, except for a suspicion, which would have to be raised again. */
  #recall(name: string, nowMs: number): MemberView {
    const known = this.#removed.get(name)?.view;
    this.#removed.delete(name);
    const isGone = known !== undefined && !isLive(known);
    return {
      name,
      state: isGone ? known.state : 'alive',
      incarnation: known?.incarnation ?? 0,
      sinceMs: isGone ? known.sinceMs : nowMs,
      heardMs: known?.heardMs,
      suspicion: undefined,
    };
  }
}
