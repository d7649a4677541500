import { PnCounter, type SharedState, WindowCells } from '../../cluster/crdt/index.ts';

/*
 * Where statistics lie in the shared state. A series is a metric of a site, or all readings of a site; its document has a cell for each
 * window and replica, and one for each replica with the devices that changed most. Totals are counters, in a document for each site.
 */

export const SERIES = 'statistics';
export const TOTALS = 'totals';
/** Stands for a metric: readings of any kind, and how many devices they came from. No metric can be called so. */
export const ALL_READINGS = '*';
/** In place of a window, where a replica has one cell alone. */
export const NEWEST = 'newest';

/** What is counted for ever, for each site. */
export const TOTAL_NAMES = ['readings', 'duplicates', 'deadletters'] as const;
export type TotalName = (typeof TOTAL_NAMES)[number];

type Shared = Pick<SharedState, 'doc'>;

export const seriesKey = (site: string, metric: string): string => `${site}/${metric}`;

/** Undefined for the document of the gateways. */
export function seriesOf(key: string): { site: string; metric: string } | undefined {
  const slash = key.indexOf('/');
  return slash < 0 ? undefined : { site: key.slice(0, slash), metric: key.slice(slash + 1) };
}

export const windowCells = (shared: Shared, key: string): WindowCells => new WindowCells(shared.doc(SERIES, key), 'w');

/** The devices whose values changed most. */
export const changeCells = (shared: Shared, key: string): WindowCells => new WindowCells(shared.doc(SERIES, key), 'c');

/** How far each gateway has counted. */
export const countedCells = (shared: Shared): WindowCells => new WindowCells(shared.doc(SERIES, 'gateways'), 'n');

export const totalOf = (shared: Shared, site: string, name: TotalName): PnCounter =>
  new PnCounter(shared.doc(TOTALS, site), name);

/** A replica is a life of a gateway of a site: `north/gateway-1~a1b2`. `name`: without the life. */
export function gatewayOf(replica: string): { site: string; name: string } {
  const tilde = replica.lastIndexOf('~');
  return { site: replica.slice(0, replica.indexOf('/')), name: tilde < 0 ? replica : replica.slice(0, tilde) };
}
