import type { ShareGroups } from '../../persistence/state/index.ts';

/**
 * Brokers advertise `$share/{group}/{filter}` while a member is connected, and put `~` before the group when all members are
 * offline persistent sessions. Clients' groups cannot begin with `~`.
 */
const PREFIX = '$share/';
const OFFLINE_PREFIX = '$share/~';

/** Whether the filter has the offline marker, which clients may not use. */
export function isOfflineFilter(filter: string): boolean {
  return filter.startsWith(OFFLINE_PREFIX);
}

export function toOfflineFilter(filter: string): string {
  return OFFLINE_PREFIX + filter.slice(PREFIX.length);
}

export function fromOfflineFilter(filter: string): string {
  return PREFIX + filter.slice(OFFLINE_PREFIX.length);
}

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
