import type { Claim } from './claim.ts';
import type { Suspicion } from './suspicion.ts';

/** What this gateway holds of another one. Times are of the monotonic clock here. */
export interface MemberView extends Claim {
  /** Since when it is held for that. */
  sinceMs: number;
  /** When something came from itself; undefined while nothing has. */
  heardMs: number | undefined;
  /** While it is suspected. */
  suspicion: Suspicion | undefined;
}

export function isLive(view: MemberView | undefined): boolean {
  return view?.state === 'alive' || view?.state === 'suspect';
}

/**
 * The others, by name: those that are agreed on, and no more. Whoever is new counts as alive until probes say otherwise; what was known
 * of one that is not agreed any more is kept for a while, so that it does not begin anew should it come back.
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

  /** In the order in which they were agreed. */
  get names(): readonly string[] {
    return this.#names;
  }

  /** Those that may live, this gateway among them. */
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

  /** Nobody but the agreed ones; none when this gateway is not among them. Returns who is new, and who is gone. */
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

  /** When forget() has something to do next. */
  get forgetDueMs(): number {
    const [first] = this.#removed.values();
    return first?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  forget(nowMs: number): void {
    for (const [name, { untilMs }] of this.#removed) if (untilMs <= nowMs) this.#removed.delete(name);
  }

  /** A suspicion is not taken up again: it would have to be raised anew. */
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
