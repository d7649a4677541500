import { MINUTE_MS } from '../../../core/base/time/units.ts';
import { CHANGE_SPANS_MIN, type TotalName } from '../../../core/protocol/fleet-query/query.ts';
import { isSameText } from '../../../core/protocol/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { type SummaryKind, summaryOfCell, windowOfCell } from './cells.ts';
import { type DeviceChange, decodeChanges } from './changes.ts';
import {
  ALL_READINGS,
  changeCells,
  countedCells,
  gatewayOf,
  SERIES,
  seriesOf,
  TOTALS,
  totalOf,
  windowCells,
} from './places.ts';
import { Devices, Numbers, type Summary } from './summaries.ts';

/** One gateway's summary of one window. */
export interface Part<T> {
  site: string;
  metric: string;
  /** The gateway's name, prefixed with its site: `north/gateway-1`. */
  gateway: string;
  startMs: number;
  endMs: number;
  summary: T;
}

/** The present name of a device, if it was renamed after `atMs`. */
type MovedTo = (site: string, device: string, atMs: number) => string | undefined;

export type SiteChange = DeviceChange & { site: string; gateway: string };

export interface Source {
  /** The gateway's name, prefixed with its site: `north/gateway-1`. */
  gateway: string;
  /** Mesh time of the gateway's last write. */
  writtenMs: number;
}

/**
 * Reads fleet-wide statistics from the local replica. Partial aggregates are ordered deterministically, so every gateway merges
 * them to the same result.
 */
export class Statistics {
  readonly #shared: Pick<SharedState, 'doc' | 'state'>;
  readonly #movedTo: MovedTo | undefined;

  constructor(shared: Pick<SharedState, 'doc' | 'state'>, movedTo?: MovedTo) {
    this.#movedTo = movedTo;
    this.#shared = shared;
  }

  /** The summaries of one metric, or of all, in the windows that end after `fromMs`. */
  numbers(metric: string | undefined, fromMs: number): Part<Numbers>[] {
    return this.#parts(Numbers, (name) => name !== ALL_READINGS && isSameText(name, metric ?? name), fromMs);
  }

  /** Counts of readings and devices, regardless of metric. */
  devices(fromMs: number): Part<Devices>[] {
    return this.#parts(Devices, (name) => name === ALL_READINGS, fromMs);
  }

  /** The gateways' latest rankings of the devices that changed most. `spanMin` is one of CHANGE_SPANS_MIN. */
  changes(metric: string, spanMin: number, nowMs: number): SiteChange[] {
    const nth = (CHANGE_SPANS_MIN as readonly number[]).indexOf(spanMin);
    // Ignores rankings older than the span, allowing for their one-minute interval.
    const toldMs = nowMs - Math.max(spanMin, 2) * MINUTE_MS;
    const found = new Map<string, SiteChange>();
    for (const { key, site } of this.#series((name) => isSameText(name, metric))) {
      const cells = [...changeCells(this.#shared, key).cells()].filter(({ stampMs }) => stampMs > toldMs);
      // A device that changed owner is in two rankings for a minute; the newer one wins.
      for (const cell of cells.sort((one, other) => one.stampMs - other.stampMs)) {
        for (const change of decodeChanges(cell.value)?.[nth] ?? []) {
          const device = this.#movedTo?.(site, change.device, cell.stampMs) ?? change.device;
          found.set(`${site}/${device}`, { ...change, device, site, gateway: gatewayOf(cell.replica).name });
        }
      }
    }
    return [...found.values()];
  }

  totals(name: TotalName): { site: string; value: number }[] {
    const sites = [...this.#shared.state.docs(TOTALS)].map(({ key }) => key).sort();
    return sites.map((site) => ({ site, value: totalOf(this.#shared, site, name).value }));
  }

  sources(): Source[] {
    const sources = new Map<string, Source>();
    for (const { replica, stampMs } of countedCells(this.#shared).cells()) {
      const { name } = gatewayOf(replica);
      const writtenMs = Math.max(stampMs, sources.get(name)?.writtenMs ?? 0);
      sources.set(name, { gateway: name, writtenMs });
    }
    return [...sources.values()].sort((one, other) => (one.gateway < other.gateway ? -1 : 1));
  }

  #parts<T extends Summary<T>>(kind: SummaryKind<T>, isWanted: (metric: string) => boolean, fromMs: number): Part<T>[] {
    return this.#series(isWanted).flatMap(({ key, site, metric }) => {
      const parts: ReplicaPart<T>[] = [];
      for (const cell of windowCells(this.#shared, key).cells()) {
        const window = windowOfCell(cell);
        const endMs = window && window.startMs + window.spanMs;
        if (window === undefined || endMs === undefined || endMs <= fromMs) continue;
        const summary = summaryOfCell(kind, cell);
        if (summary === undefined) continue;
        const { replica } = cell;
        const gateway = gatewayOf(replica).name;
        parts.push({ site, metric, gateway, startMs: window.startMs, endMs, summary, replica });
      }
      return countedOnce(site, parts);
    });
  }

  #series(isWanted: (metric: string) => boolean): { key: string; site: string; metric: string }[] {
    const keys = [...this.#shared.state.docs(SERIES)].map(({ key }) => key).sort();
    return keys.flatMap((key) => {
      const series = seriesOf(key);
      return series !== undefined && isWanted(series.metric) ? [{ key, ...series }] : [];
    });
  }
}

type ReplicaPart<T> = Part<T> & { replica: string };

/**
 * Sorts and deduplicates partial aggregates. A replica whose id changed may leave two for one time window, of which the larger
 * includes the other. If several sites counted the same site's readings, that site's own count wins, or else the largest.
 */
function countedOnce<T extends Summary<T>>(site: string, parts: readonly ReplicaPart<T>[]): Part<T>[] {
  const cells = new Map<string, ReplicaPart<T>>();
  const counts = new Map<string, number>();
  for (const part of parts) {
    const name = `${part.startMs} ${part.endMs} ${part.replica}`;
    const other = cells.get(name);
    if (other === undefined || other.summary.count < part.summary.count) cells.set(name, part);
  }
  for (const { replica, summary } of cells.values()) {
    const by = gatewayOf(replica).site;
    counts.set(by, (counts.get(by) ?? 0) + summary.count);
  }
  const most = [...counts].sort(([one, many], [other, more]) => more - many || (one < other ? -1 : 1))[0]?.[0];
  const by = counts.has(site) ? site : most;
  const names = [...cells.keys()].sort();
  return names.map((name) => cells.get(name) as ReplicaPart<T>).filter(({ replica }) => gatewayOf(replica).site === by);
}
