import type { WindowCells } from '../../cluster/crdt/index.ts';
import { addToCell, type SummaryKind } from './cells.ts';
import type { Summary } from './summaries.ts';
import type { Window } from './windows.ts';

/**
 * What was counted since the last flush, by series and window. It is added then to the cells of this replica as they stand in the shared
 * state: so a gateway that was restarted, or goes on in another name, needs nothing else to go on.
 */
export class PendingSeries<T extends Summary<T>> {
  readonly #kind: SummaryKind<T>;
  /** By the begin of the window: a name for each reading would cost more than to count it. */
  #series = new Map<string, Map<number, { window: Window; summary: T }>>();

  constructor(kind: SummaryKind<T>) {
    this.#kind = kind;
  }

  /** The summary that a reading is to be added to. */
  at(key: string, window: Window): T {
    let windows = this.#series.get(key);
    if (windows === undefined) {
      windows = new Map();
      this.#series.set(key, windows);
    }
    let pending = windows.get(window.startMs);
    if (pending === undefined) {
      pending = { window, summary: new this.#kind() };
      windows.set(window.startMs, pending);
    }
    return pending.summary;
  }

  /** Adds what waits to the own cells; `put` does so for the cells of a series, or not at all. */
  flush(put: (key: string, add: (cells: WindowCells) => void) => void): void {
    const series = this.#series;
    this.#series = new Map();
    for (const [key, windows] of series) {
      put(key, (cells) => {
        for (const { window, summary } of windows.values()) addToCell(this.#kind, cells, window, summary);
      });
    }
  }
}
