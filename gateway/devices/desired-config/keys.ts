export const DESIRED_PREFIX = 'lattice/fleet/desired/';
/** Pending audit entries of multi-site changes. */
export const NOTES_PREFIX = 'lattice/fleet/notes/';
export const RELEASES_PREFIX = 'lattice/fleet/releases/';
export const ADDRESSES_PREFIX = 'lattice/fleet/addresses/';

/** Site and device names contain no slashes. */
export const desiredPrefix = (site: string): string => `${DESIRED_PREFIX}${site}/`;
export const desiredKey = (site: string, device: string): string => `${desiredPrefix(site)}${device}`;
