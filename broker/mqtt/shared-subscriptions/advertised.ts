import type { ShareGroups } from '../../persistence/state/index.ts';
import { toOfflineFilter } from '../../topic-filters/index.ts';

export class AdvertisedShares<S> {
  readonly #groups: ShareGroups<S>;
  readonly #isConnected: (subscriber: S) => boolean;
  readonly #advertised = new Map<string, string>();
  onChanged: (filter: string, isAdvertised: boolean) => void = () => {};

  constructor(groups: ShareGroups<S>, isConnected: (subscriber: S) => boolean) {
    this.#groups = groups;
    this.#isConnected = isConnected;
    groups.onChanged = (filter) => this.refresh(filter);
    for (const filter of groups.filters()) this.refresh(filter);
  }

  filters(): IterableIterator<string> {
    return this.#advertised.values();
  }

  /** Call when a group's members or their connection states change. */
  refresh(filter: string): void {
    const members = this.#groups.get(filter)?.members ?? [];
    const isConnected = members.some(({ subscriber }) => this.#isConnected(subscriber));
    const wanted = members.length === 0 ? undefined : isConnected ? filter : toOfflineFilter(filter);
    const present = this.#advertised.get(filter);
    if (wanted === present) return;
    if (wanted === undefined) this.#advertised.delete(filter);
    else this.#advertised.set(filter, wanted);
    if (wanted !== undefined) this.onChanged(wanted, true);
    if (present !== undefined) this.onChanged(present, false);
  }
}
