import { filterMatches } from '../../../core/protocol/index.ts';

/** Keeps the cost of a SUBSCRIBE linear in its size. */
const CHECKED_MAX = 64;

interface Pending {
  topic: string;
}

/** The retained messages of this broker and its clients that await the journal. */
export class PendingRetained {
  readonly #all = new Set<Pending>();
  /** Those that subscribers get before the sync. The fast path limits their number. */
  readonly #early = new Set<Pending>();

  add(message: Pending): void {
    this.#all.add(message);
  }

  noteEarly(message: Pending): void {
    this.#early.add(message);
  }

  delete(message: Pending): void {
    this.#all.delete(message);
    this.#early.delete(message);
  }

  mayMatch(filter: string): boolean {
    if (this.#all.size > CHECKED_MAX) return true;
    for (const { topic } of this.#all) if (filterMatches(filter, topic)) return true;
    return false;
  }

  /** The topics for which subscribers already have a newer message than the stored one. */
  earlyTopics(): string[] {
    return Array.from(this.#early, ({ topic }) => topic);
  }
}
