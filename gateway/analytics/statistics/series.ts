import type { WindowCells } from '../../cluster/crdt/index.ts';
import { addToCell, type SummaryKind } from './cells.ts';
import type { Summary } from './summaries.ts';
import type { Window } from './windows.ts';

/** The lookup cache of `of` is cleared at this size. Pending objects that series table rows still refer to keep working. */
const KNOWN_MAX = 10_000;

/** The summaries of one series since the last flush. Rows of the series table refer to it. */
export class Pending<T extends Summary<T>> {
  readonly key: string;
  readonly #all: PendingSeries<T>;
  /** Each time window's summary, keyed by the window's start time in epoch ms. */
  readonly #windows = new Map<number, { window: Window; summary: T }>();
  #lastWindow: Window | undefined;
  #lastSummary: T | undefined;

  constructor(all: PendingSeries<T>, key: string) {
    this.#all = all;
    this.key = key;
  }

  at(window: Window): T {
    if (window === this.#lastWindow) return this.#lastSummary as T;
    if (this.#windows.size === 0) this.#all.changed.push(this);
    const pending = this.#windows.getOrInsertComputed(window.startMs, () => ({
      window,
      summary: new this.#all.kind(),
    }));
    this.#lastWindow = window;
    this.#lastSummary = pending.summary;
    return pending.summary;
  }

  take(): { window: Window; summary: T }[] {
    const windows = [...this.#windows.values()];
    this.#windows.clear();
    this.#lastWindow = this.#lastSummary = undefined;
    return windows;
  }
}

/**
 * Statistics accumulated since the last flush, by series and time window. A flush merges them into this replica's own entries in
 * the CRDT state, so a replica that restarts or changes its id needs no other state.
 */
export class PendingSeries<T extends Summary<T>> {
  readonly kind: SummaryKind<T>;
  readonly changed: Pending<T>[] = [];
  readonly #known = new Map<string, Pending<T>>();

  constructor(kind: SummaryKind<T>) {
    this.kind = kind;
  }

  of(key: string): Pending<T> {
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    return this.#known.getOrInsertComputed(key, () => new Pending(this, key));
  }

  /** Passes each changed series to `put`, which calls `add` to merge its summaries into the CRDT state, or else discards them. */
  flush(put: (key: string, add: (cells: WindowCells) => void) => void): void {
    for (const pending of this.changed.splice(0)) {
      const windows = pending.take();
      put(pending.key, (cells) => {
        for (const { window, summary } of windows) addToCell(this.kind, cells, window, summary);
      });
    }
  }
}
