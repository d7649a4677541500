/** Locations with the same key count as the same location. Scopes depend on this, so a looser key would widen users' access. */
export function locationKey(location: string): string {
  return location.normalize().toLowerCase();
}

/** Each location once, in its first spelling, sorted. */
export function distinctLocations(all: readonly string[]): string[] {
  const spellings = new Map(all.toReversed().map((location) => [locationKey(location), location]));
  return [...spellings.values()].sort(new Intl.Collator('en', { numeric: true }).compare);
}
