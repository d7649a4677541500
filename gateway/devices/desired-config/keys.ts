/** What the fleet's devices are to do, by site. */
export const DESIRED_PREFIX = 'lattice/fleet/desired/';
/** What changes over several sites leave for the ledger of each. */
export const NOTES_PREFIX = 'lattice/fleet/notes/';
/** Releases, which roll-outs over several sites bring to each. */
export const RELEASES_PREFIX = 'lattice/fleet/releases/';
/** Where devices reach the gateways of a site. */
export const ADDRESSES_PREFIX = 'lattice/fleet/addresses/';

/** Names of sites and devices have no slashes. */
export const desiredPrefix = (site: string): string => `${DESIRED_PREFIX}${site}/`;
export const desiredKey = (site: string, device: string): string => `${desiredPrefix(site)}${device}`;
