import { parseShareFilter } from '../../../core/protocol/index.ts';
import { FilterTree } from '../../topic-filters/index.ts';
import { isPrivate } from '../private-topics.ts';

export interface FilterChanges {
  add: string[];
  remove: string[];
}

/**
 * The minimal set of local filters that matches the same topics as all of them: `a/#` replaces `a/b`. Filters are
 * reference-counted.
 *
 * `$share/{group}/{filter}` is always kept, because members are looked up by its exact text. A shard's filters are covered by
 * others of that shard and of `$shard/+/`. `$SYS` is excluded.
 */
export class FilterCover {
  readonly #counts = new Map<string, number>();
  readonly #tree = new FilterTree<string>();
  readonly #cover = new Set<string>();
  readonly #added = new Set<string>();
  readonly #removed = new Set<string>();

  get filters(): ReadonlySet<string> {
    return this.#cover;
  }

  get hasChanges(): boolean {
    return this.#added.size + this.#removed.size > 0;
  }

  add(filter: string): void {
    if (isPrivate(parseShareFilter(filter)?.filter ?? filter)) return;
    const count = this.#counts.get(filter) ?? 0;
    this.#counts.set(filter, count + 1);
    if (count > 0) return;
    if (isShared(filter)) {
      this.#enter(filter);
      return;
    }
    this.#tree.ensure(filter, () => filter);
    if (this.#tree.isCovered(filter)) return;
    this.#enter(filter);
    this.#tree.visitCovered(filter, (other) => this.#leave(other));
  }

  remove(filter: string): void {
    const count = this.#counts.get(filter);
    if (count === undefined) return;
    if (count > 1) {
      this.#counts.set(filter, count - 1);
      return;
    }
    this.#counts.delete(filter);
    if (!isShared(filter)) this.#tree.delete(filter);
    if (!this.#cover.has(filter)) return;
    this.#leave(filter);
    if (isShared(filter)) return;
    this.#tree.visitCovered(filter, (other) => {
      if (!this.#tree.isCovered(other)) this.#enter(other);
    });
  }

  takeChanges(): FilterChanges {
    const changes = { add: [...this.#added], remove: [...this.#removed] };
    this.#added.clear();
    this.#removed.clear();
    return changes;
  }

  #enter(filter: string): void {
    this.#cover.add(filter);
    if (!this.#removed.delete(filter)) this.#added.add(filter);
  }

  #leave(filter: string): void {
    if (!this.#cover.delete(filter)) return;
    if (!this.#added.delete(filter)) this.#removed.add(filter);
  }
}

function isShared(filter: string): boolean {
  return parseShareFilter(filter) !== undefined;
}
