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
  return isOfflineFilter(filter) ? filter : OFFLINE_PREFIX + filter.slice(PREFIX.length);
}

export function fromOfflineFilter(filter: string): string {
  return isOfflineFilter(filter) ? PREFIX + filter.slice(OFFLINE_PREFIX.length) : filter;
}
