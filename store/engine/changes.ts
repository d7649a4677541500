import type { Span } from '../../core/base/time/index.ts';
import type {
  ChangedRow,
  ChangeList,
  ChangePage,
  ChangesRequest,
  Cursors,
} from '../../core/clients/store-client/index.ts';
import { HEADER_FIELDS } from '../../core/history/erasure.ts';
import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import { isRawField } from '../../core/protocol/index.ts';
import { EVERY_SERIES, type WriteHistory } from './catalogue/index.ts';
import { type Run, valueAt } from './columns.ts';
import { ERA_S } from './era.ts';
import { ALL_TIME } from './rollup-backlog.ts';
import type { Field, Measurement } from './types.ts';

const NS_PER_MS = 1_000_000;
/** A page ends at about this many values, or characters of text divided by 16. The rows of one millisecond stay together. */
const PAGE_VALUES = 40_000;

type Request<Action> = Extract<ChangesRequest, { action: Action }>;

/** Undefined for a cursor that this history has not handed out. */
function cursorIn({ id, stamp }: WriteHistory, cursors: Cursors): number | undefined {
  const cursor = cursors[id];
  return cursor !== undefined && cursor <= stamp ? cursor : undefined;
}

export function listChanges(
  history: WriteHistory,
  readings: Measurement | undefined,
  { cursors, fromKey, limit }: Request<'list'>,
  keptFromMs: number,
): ChangeList {
  const cursor = cursorIn(history, cursors);
  const changes = cursor === undefined ? new Map([[EVERY_SERIES, [ALL_TIME]]]) : history.since(cursor);
  const shared = changes.get(EVERY_SERIES) ?? [];
  changes.delete(EVERY_SERIES);
  const isDue = (key: string): boolean => compareBytes(key, fromKey) >= 0;
  const all = shared.length > 0 ? (readings?.series() ?? []) : [];
  const start = all.findIndex(({ key }) => isDue(key));
  const keys = new Set(start < 0 ? [] : all.slice(start, start + limit).map(({ key }) => key));
  for (const key of changes.keys().filter(isDue)) keys.add(key);
  return {
    id: history.id,
    stamp: history.stamp,
    isKnown: cursor !== undefined,
    sinceMs: cursor === undefined ? undefined : history.firstMsSince(cursor),
    keptFromMs: Math.max(keptFromMs, history.cutoffSince(cursor ?? history.stamp)),
    removed: [...history.removedSince(cursor ?? history.stamp)],
    shared,
    series: [...keys]
      .sort(compareBytes)
      .slice(0, limit)
      .map((key) => [key, changes.get(key) ?? []]),
  };
}

export function readChanges(
  history: WriteHistory,
  readings: Measurement | undefined,
  { cursors, until, series: asked }: Request<'read'>,
): ChangePage {
  const page: ChangePage = { series: [], damaged: [] };
  if (readings === undefined) return page;
  const cursor = cursorIn(history, cursors);
  const changes = cursor === undefined ? undefined : history.since(cursor);
  const later = Map.groupBy(history.recentSince(until[history.id] ?? history.stamp), ({ key }) => key);
  const metrics = [...readings.fields.values()]
    .filter(({ name }) => !HEADER_FIELDS.has(name) && !isRawField(name))
    .sort((one, other) => compareBytes(one.name, other.name));
  let room = PAGE_VALUES;
  for (const [key, spans] of asked) {
    const series = readings.find(key);
    if (series === undefined) continue;
    const changed = changes && [...(changes.get(EVERY_SERIES) ?? []), ...(changes.get(key) ?? [])];
    const laterMs = new Set(later.get(key)?.map(({ fromMs }) => fromMs));
    let block: ChangePage['series'][number] | undefined;
    let lastMs = Number.NaN;
    for (const span of spans) {
      const range = rangeOf(span);
      for (const run of readings.runs(series, range)) {
        const fields = metrics.filter((field) => hasValues(run, field));
        const [names, columns] = [fields.map(({ name }) => name), fields.map(({ id }) => run.column(id))];
        if (JSON.stringify(names) !== JSON.stringify(block?.fields)) {
          block = { key, fields: names, rows: [], old: [] };
          page.series.push(block);
        }
        for (let at = run.from; at < run.to && !page.next; at++) {
          const belowNs = run.timesNs[at]! % NS_PER_MS;
          const timeMs = run.era * ERA_S * 1_000 + (run.timesNs[at]! - belowNs) / NS_PER_MS;
          if (room <= 0 && timeMs !== lastMs) page.next = [key, timeMs];
          lastMs = timeMs;
          if (page.next || laterMs.has(timeMs)) continue;
          const row: ChangedRow = [timeMs, belowNs];
          for (let place = 0; place < fields.length; place++) {
            const value = valueAt(columns[place], at, fields[place]!.type);
            row.push(typeof value === 'bigint' ? Number(value) : value);
            room -= typeof value === 'string' ? 1 + value.length / 16 : 1;
          }
          room--;
          const isOld = changed?.every(([fromMs, toMs]) => timeMs < fromMs || timeMs >= toMs);
          block![isOld ? 'old' : 'rows'].push(row);
        }
        if (page.next) break;
      }
      if (page.damaged.at(-1) !== key && readings.warnings?.(range, [series]).length) page.damaged.push(key);
      if (page.next) return page;
    }
  }
  return page;
}

function rangeOf([fromMs, toMs]: Span) {
  return { fromNs: BigInt(fromMs) * 1_000_000n, toNs: BigInt(toMs) * 1_000_000n - 1n, descending: false };
}

/** A chunk has the columns of all its series. */
function hasValues(run: Run, { id }: Field): boolean {
  const values = run.column(id)?.values;
  for (let at = run.from; values && at < run.to; at++) if (!Number.isNaN(values[at])) return true;
  return false;
}
