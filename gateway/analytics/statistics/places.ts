import type { TotalName } from '../../../core/protocol/fleet-query/query.ts';
import { PnCounter, type SharedState, WindowCells } from '../../cluster/crdt/index.ts';

/*
 * Layout of the statistics in the CRDT state. A series is one metric, or all readings, of a site. Its document has an entry
 * (cell) per time window and replica, and one per replica for the devices whose values changed most. Totals are counters in one
 * document per site.
 */

export const SERIES = 'statistics';
export const TOTALS = 'totals';
/** Pseudo-metric for counts of readings and devices. It is not a valid metric name. */
export const ALL_READINGS = '*';
/** The fixed window key of CRDT entries that hold only a replica's latest value, instead of one value per time window. */
export const NEWEST = 'newest';

type Shared = Pick<SharedState, 'doc'>;

export const seriesKey = (site: string, metric: string): string => `${site}/${metric}`;

/** Splits a statistics document's key into site and metric. Undefined for the document that holds the gateways' progress. */
export function seriesOf(key: string): { site: string; metric: string } | undefined {
  const slash = key.indexOf('/');
  return slash < 0 ? undefined : { site: key.slice(0, slash), metric: key.slice(slash + 1) };
}

export const windowCells = (shared: Shared, key: string): WindowCells => new WindowCells(shared.doc(SERIES, key), 'w');

export const changeCells = (shared: Shared, key: string): WindowCells => new WindowCells(shared.doc(SERIES, key), 'c');

export const countedCells = (shared: Shared): WindowCells => new WindowCells(shared.doc(SERIES, 'gateways'), 'n');

export const startCells = (shared: Shared): WindowCells => new WindowCells(shared.doc(SERIES, 'gateways'), 's');

export const totalOf = (shared: Shared, site: string, name: TotalName): PnCounter =>
  new PnCounter(shared.doc(TOTALS, site), name);

/** A replica is one incarnation of a gateway, such as `north/gateway-1~a1b2`. `name` omits the incarnation. */
export function gatewayOf(replica: string): { site: string; name: string } {
  const tilde = replica.lastIndexOf('~');
  return { site: replica.slice(0, replica.indexOf('/')), name: tilde < 0 ? replica : replica.slice(0, tilde) };
}
