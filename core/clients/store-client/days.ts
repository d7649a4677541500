import { tryParseJson } from '../../base/bytes/index.ts';
import { DAY_MS, minus, type Span } from '../../base/time/index.ts';
import type { HttpClient } from './http-client.ts';

export const DAYS_PATH = '/store/days';

/**
 * Summarizes one site's points of one UTC day that are stored on the same members of a store group (`owners`, empty without a group).
 * `points` counts the readings that a gateway wrote (field `tq`), and `numbered` those with a sequence number (field `seq`). `hash` is a
 * sum over all values, so it does not depend on their order or on which files hold them.
 */
export interface DaySummary {
  day: number;
  site: string;
  owners: readonly string[];
  rows: number;
  points: number;
  numbered: number;
  hash: number;
}

/** Summaries of all of a measurement's points in `spans`. */
export interface Days {
  spans: Span[];
  summaries: DaySummary[];
}

/** The response of GET /store/days: one store's summaries of the days from `fromMs` to `toMs`. `fromMs` is null if no data expires. */
export interface StoreDays {
  member: string;
  /** The number of stores in the responding store's replication group; 1 for a standalone store. */
  members: number;
  /** The other stores of the group that this store omits from queries, because they did not respond. */
  down?: string[] | undefined;
  /** Identifies how the group assigns series to its members. Two stores' summaries can be compared only if this value is equal. */
  placement: string;
  fromMs: number | null;
  toMs: number;
  /** The start of the minute rollups that are not stored yet, which queries compute from raw readings. `summaries` omits them. */
  unwrittenFromMs?: number | undefined;
  summaries: DaySummary[];
}

/**
 * The parameters of GET /store/days. The default is to summarize the readings in the default retention policy (`rp`), without hashes. With
 * `sum`, a store that is not replicated returns totals per site instead of per day.
 */
export type DaysQuery = { db: string; rp?: string; measurement?: string; hash?: 'true'; sum?: 'true' };

/** Undefined if the store is offline, slow, or has no such route. */
export async function readDays(
  http: HttpClient,
  parameters: DaysQuery,
  signal?: AbortSignal,
): Promise<StoreDays | undefined> {
  const answer = await http.send({ method: 'GET', path: DAYS_PATH, parameters }, signal).catch(() => undefined);
  const found = answer?.status === 200 ? (tryParseJson(answer.body) as StoreDays | undefined) : undefined;
  return found?.summaries && found;
}

const keyOf = ({ day, owners, site }: DaySummary): string => `${day}/${owners}/${site}`;

/**
 * The time spans in which the `targets` stores have the same data as the `sources` stores: the range that all of them have summarized,
 * minus the days whose summaries differ. Each target is compared only on the series that the group assigns to it.
 */
export function equalSpans(sources: StoreDays[], targets: StoreDays[]): Span[] {
  const all = [...sources, ...targets];
  if (all.some(({ placement }) => placement !== all[0]?.placement)) return [];
  const fromMs = Math.max(...all.map((store) => store.fromMs ?? Number.NEGATIVE_INFINITY));
  const differing = targets.flatMap((target) => {
    const others = sources.flatMap((source) => (source === target ? [] : source.summaries));
    const held = new Map(others.length > 0 ? target.summaries.map((one) => [keyOf(one), one]) : []);
    return others.filter((one) => {
      const isOwned = one.owners.length === 0 || one.owners.includes(target.member);
      const same = held.get(keyOf(one));
      return (['rows', 'points', 'numbered', 'hash'] as const).some((key) => one[key] !== same?.[key]) && isOwned;
    });
  });
  const holes = differing.map(({ day }): Span => [day * DAY_MS, (day + 1) * DAY_MS]);
  return minus([[fromMs, Math.min(...all.map(({ toMs }) => toMs))]], holes);
}

/** Combines the responses of all of a site's stores into the days on which the replicas agree. */
export function agreedDays(responses: (StoreDays | undefined)[]): Days {
  const stores = responses.filter((store) => store !== undefined);
  const known = new Set(stores.flatMap(({ member, down = [] }) => [member, ...down]));
  // Trust no summary unless every member has responded or is known to be down, since a missing member may have the only complete replica. A
  // member that is down can be ignored, because querying the readings directly would skip it too.
  if (known.size !== stores[0]?.members) return { spans: [], summaries: [] };
  const spans = equalSpans(stores, stores);
  const all = stores.flatMap(({ summaries }) => summaries);
  const distinct = stores.length === 1 ? all : [...new Map(all.map((one) => [keyOf(one), one])).values()];
  return { spans, summaries: distinct.filter(({ day }) => hasDay(spans, day)) };
}

const hasDay = (spans: Span[], day: number): boolean =>
  spans.some(([fromMs, toMs]) => day * DAY_MS >= fromMs && (day + 1) * DAY_MS <= toMs);
