import { minus, type Span, union } from '../../../core/base/time/index.ts';
import type { ChangedRow, ChangeList, ChangePage } from '../../../core/clients/store-client/index.ts';
import { ALL_TIME } from '../../../core/history/index.ts';
import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import type { ConsumerEvent } from '../../../core/operations/consumers.ts';
import { namesOf, type Position, textOf } from './position.ts';
import type { Stores } from './stores.ts';

/*
 * A round moves a consumer from one cursor of each store to the next, a page at a time. Every reachable store lists what it was sent after
 * its cursor, and all of them then read all of that. A row is delivered once, and not at all if any store already had it at its cursor. So
 * no reading depends on one replica, and a replica that catches up, is repaired or replaces another causes no repeats.
 */

export const SERIES_MAX = 2_000;
export type Block = Omit<ChangePage['series'][number], 'old'>;

interface Page {
  blocks: Block[];
  events: ConsumerEvent[];
  position: Position;
}

/** `limit` is the number of series to list. Rejects with STORE_UNREACHABLE. */
export async function nextPage(
  stores: Stores,
  position: Position,
  isWanted: (key: string) => boolean,
  limit: number,
): Promise<Page> {
  const { cursors, round } = position;
  const listFrom = (fromKey: string) => stores.ask<ChangeList>({ action: 'list', cursors, fromKey, limit });
  let lists = await listFrom(round?.key ?? '');
  const found = [...lists.values()];
  const isWhole = lists.size === stores.all.length;
  let until = round?.until ?? Object.fromEntries(found.map(({ id, stamp }) => [id, stamp]));
  // A store's cursor advances only if that store takes part in every page of the round.
  const keep = (isKept: (member: Parameters<typeof lists.has>[0]) => boolean = () => true): void => {
    lists = new Map([...lists].filter(([member, { id, stamp }]) => stamp >= (until[id] ?? NaN) && isKept(member)));
    until = Object.fromEntries([...lists.values()].map(({ id }) => [id, until[id] as number]));
  };
  keep();
  let listed = listedIn([...lists.values()], limit);
  // A position is shown to the user, so it may name only a wanted series.
  while (listed.lastKey !== undefined && !listed.series.some(([key]) => isWanted(key) && key !== round?.key)) {
    if (listed.series.some(([key]) => key === round?.key && round.timeMs < ALL_TIME.toMs && isWanted(key))) break;
    limit = SERIES_MAX;
    const before = lists;
    lists = await listFrom(listed.lastKey);
    keep((member) => before.has(member));
    listed = listedIn([...lists.values()], limit);
  }
  if (lists.size === 0) return { blocks: [], events: [], position: { ...position, round: undefined } };

  const shared = [...lists.values()].flatMap((list) => list.shared);
  const wanted = listed.series.filter(([key]) => isWanted(key));
  const series = wanted.map(([key, own]): [string, Span[]] => {
    const fromMs = Math.max(position.fromMs, key === round?.key ? round.timeMs : -Infinity);
    return [key, within(union(shared, own), fromMs, ALL_TIME.toMs)];
  });
  const pages =
    series.length > 0 && (await stores.ask<ChangePage>({ action: 'read', cursors, until, series }, [...lists.keys()]));
  if (pages) keep((member) => pages.has(member));
  const distinct = [...new Set(pages ? pages.values() : [])];
  const [cut] = distinct.flatMap(({ next }) => (next ? [next] : [])).sort(compareTimes);
  const lastKey = listed.lastKey && wanted.at(-1)?.[0];
  const [key, timeMs = ALL_TIME.toMs] = cut ?? [lastKey];

  const events: ConsumerEvent[] = [];
  const isKnown = found.some((list) => list.isKnown);
  if (!round && !isKnown && isWhole && Object.keys(cursors).length > 0) {
    const message =
      'The store was restored or replaced, and may lack readings that it had. All that it has follow again.';
    events.push({ type: 'reset', message });
  }
  const isRead = (each: string): boolean => isWanted(each) && (key === undefined || compareBytes(each, key) <= 0);
  // A store without rows of a series may not be one of its replicas.
  const isIntact = (each: string): boolean =>
    distinct.some(({ damaged, series }) => !damaged.includes(each) && series.some((block) => block.key === each));
  const isLost = ({ damaged }: ChangePage): boolean => damaged.some((each) => isRead(each) && !isIntact(each));
  const isDamaged = pages ? distinct.some(isLost) : position.isDamaged;
  if (isDamaged && !position.isDamaged)
    events.push({
      type: 'damaged',
      message: 'Some readings were lost with a damaged file. `lattice status` names it.',
    });
  if (!round) events.push(...removalsIn(found, position.fromMs, isWanted));
  const keptFromMs = Math.max(...found.map((list) => list.keptFromMs));
  // One store's word is enough, since the others may never have had the reading.
  const expired = [...lists.values()]
    .filter((list) => list.isKnown === isKnown)
    .flatMap(({ shared, series }) => [
      ...within(shared, isKnown && !round ? position.fromMs : (position.keptFromMs ?? keptFromMs), keptFromMs),
      ...series.flatMap(([each, own]) =>
        within(own, each === round?.key ? round.timeMs : -Infinity, keptFromMs).filter(() => isRead(each)),
      ),
    ]);
  const [lost] = within(union(expired, [], 1), position.fromMs, keptFromMs);
  if (lost) {
    const [from, to] = lost.map((ms) => new Date(ms).toISOString());
    const message = `Readings from ${from} to ${to} have passed the retention. Any that were not yet delivered are gone.`;
    events.push({ type: 'expired', message, fromMs: lost[0], toMs: lost[1] });
  }

  const isPresent = ([id]: [string, number]): boolean => !isWhole || found.some((list) => list.id === id);
  const reached = { ...Object.fromEntries(Object.entries(cursors).filter(isPresent)), ...until };
  const next = key === undefined ? { cursors: reached, round: undefined } : { round: { until, key, timeMs } };
  return { blocks: merged(distinct, cut), events, position: { ...position, keptFromMs, isDamaged, ...next } };
}

const within = (spans: Span[], fromMs: number, toMs: number): Span[] =>
  minus(spans, [
    [-Infinity, fromMs],
    [toMs, Infinity],
  ]);

export const someOf = (names: string[]): string => names.slice(0, 3).join(', ') + (names.length > 3 ? ' and more' : '');

function removalsIn(lists: ChangeList[], startMs: number, isWanted: (key: string) => boolean): ConsumerEvent[] {
  const removed = lists
    .flatMap((list) => list.removed)
    .filter(([key, spans]) => (key === '' || isWanted(key)) && within(spans, startMs, ALL_TIME.toMs).length > 0);
  const spans = removed.flatMap(([, each]) => each);
  return within(union(spans, [], 1), startMs, ALL_TIME.toMs).map(([fromMs, toMs]) => {
    const devices = [...new Set(removed.map(([key]) => (key === '' ? '*' : namesOf(key).device)))];
    const message = `Readings of ${someOf(devices)} were removed by an InfluxQL statement, or moved after a clock correction.`;
    return { type: 'removed', message, devices, fromMs, toMs };
  });
}

const compareTimes = (one: [string, number], other: [string, number]): number =>
  compareBytes(one[0], other[0]) || one[1] - other[1];

/** The series of all lists, as far as every list is complete. `lastKey` is set if there may be more. */
function listedIn(lists: ChangeList[], limit: number) {
  const [lastKey] = lists.flatMap(({ series }) => series[limit - 1]?.[0] ?? []).sort(compareBytes);
  const all = new Map<string, Span[]>();
  for (const [key, spans] of lists.flatMap(({ series }) => series))
    if (lastKey === undefined || compareBytes(key, lastKey) <= 0) all.getOrInsert(key, []).push(...spans);
  return { series: [...all].sort(([one], [other]) => compareBytes(one, other)), lastKey };
}

/** The distinct rows before `cut` that no store calls old. */
function merged(pages: ChangePage[], cut: [string, number] | undefined): Block[] {
  const blocks = pages.flatMap(({ series }) => series);
  if (pages.length === 1) return blocks;
  const seen = new Set(blocks.flatMap(({ key, fields, old }) => old.map((row) => textOf(key, fields, row))));
  return blocks.map(({ key, fields, rows }) => {
    const isNew = (row: ChangedRow): boolean => seen.size < seen.add(textOf(key, fields, row)).size;
    return { key, fields, rows: rows.filter((row) => !(cut && compareTimes([key, row[0]], cut) >= 0) && isNew(row)) };
  });
}
