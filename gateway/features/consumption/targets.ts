import { LatticeError } from '../../../core/base/errors/index.ts';
import { bucketStart, DAY_MS, delay } from '../../../core/base/time/index.ts';
import {
  hasPolicies,
  MetricsQlReader,
  outputOf,
  PEEKS_MAX,
  quoteLiteral,
  type StoreConfig,
  type StoreDeps,
  type WatchRequest,
  type WatchResponse,
} from '../../../core/clients/store-client/index.ts';
import { influxQlSource, metricsQlSource, type SurveySource, type TimeRange } from '../../../core/history/index.ts';
import { MEASUREMENTS, type Point, ROLLUP_LEVELS, type RollupLevel } from '../../../core/protocol/index.ts';
import { tagOf } from '../../admin/index.ts';
import { sourceOf } from '../../edits/index.ts';
import {
  createStore,
  isBeyondRetention,
  readPolicies,
  repairSide,
  settlePolicy,
  VictoriaStore,
  type WriteResult,
} from '../../outputs/index.ts';

/**
 * A measurement with one value per field and time slot. The first field is the main value, and is unknown where it is missing. A missing
 * value in any other field counts as 0.
 */
export interface Table {
  measurement: string;
  fields: readonly [string, ...string[]];
  slotMs: number;
}
export const AMOUNTS: Table = {
  measurement: MEASUREMENTS.consumption,
  fields: ['amount', 'exported', 'doubtful', 'unknown', 'minutes'],
  // Every time zone's days start on a quarter hour.
  slotMs: 900_000,
};
export const INPUTS: Table = { measurement: MEASUREMENTS.consumptionInput, fields: ['checksum'], slotMs: DAY_MS };

export type Tags = Record<'device' | 'metric' | 'site' | 'unit', string>;
/** Values by the start of their slot. */
export type Slots = Map<number, Record<string, number>>;

export function tagsOf(site: string, device: string, metric: string, unit: string): Tags {
  return { device, metric, site, unit: tagOf(unit) || '-' };
}

/**
 * Access to the embedded store's record of which readings have changed, and to each day's saved steps: time intervals, each with the amount
 * consumed in it. Concurrent reads share a request.
 */
export interface Watcher {
  /** Rejects with STORE_NOT_FOUND if the store keeps no such record for this account. */
  ask(request: Omit<WatchRequest, 'database'>): Promise<WatchResponse>;
  peek(tags: Tags): Promise<WatchResponse>;
  readSteps(tags: Tags, range: TimeRange): Promise<Map<number, string>>;
  /** One row for each day with stored consumption: the day's start, its number of slots with an `amount`, and each AMOUNTS field's sum. */
  readSums(tags: Tags, range: TimeRange, timeZone: string): Promise<number[][]>;
  replaceSteps(tags: Tags, range: TimeRange, wanted: Map<number, string>): Promise<void>;
}

/** A time-series store, or one replica of it, opened for one run of ConsumptionJob. Methods reject with the store's errors. */
export interface Target {
  name: string;
  source: SurveySource;
  watcher?: Watcher | undefined;
  /** Whether an acknowledged write may still be lost, or counted twice. */
  isVolatile: boolean;
  /** The start of the store's retention of consumption, if that is known. Readings may be kept longer. */
  keptFromMs?: number | undefined;
  list(table: Table): Promise<Tags[]>;
  read(table: Table, tags: Tags, range: TimeRange): Promise<Slots>;
  /** Makes a range of a series hold exactly `wanted`, and resolves with the slots that it had to write. */
  replace(table: Table, tags: Tags, range: TimeRange, wanted: Slots): Promise<number[]>;
  /** Absent if the store cannot delete. */
  drop?: ((table: Table, tags: Tags) => Promise<unknown>) | undefined;
  /** Resolves once queries see what was written. */
  close(): Promise<void>;
}

interface Context extends StoreDeps {
  site: string;
  /** The retention of each level, if the store gets rollups. Consumption is then kept with the hour rollups. */
  rollupKeepMs?: Record<RollupLevel, number> | undefined;
  signal: AbortSignal;
}

type MeterSelect = { columns: string; table: Table; tags: Tags; range: TimeRange; grouping?: string };

const TIMEOUT_MS = 120_000;
const BY_METER = 'GROUP BY "device", "metric", "site", "unit"';

/** Opens one target for a store, or one for each member of a replicated store group. Returns none for a store that cannot be queried. */
export function openTargets(given: StoreConfig, context: Context): Target[] {
  const config = { ...given, timeoutMs: Math.max(given.timeoutMs, TIMEOUT_MS) };
  const { language } = outputOf(config);
  if (language !== 'influxql') return language === undefined ? [] : [appendingTarget(config, context)];
  const members = config.group?.members ?? [{ name: undefined, url: config.url }];
  return members.map(({ name, url }) => overwritingTarget({ ...config, url }, context, name));
}

/** The embedded store and InfluxDB, where a point replaces the one with its timestamp. */
function overwritingTarget(config: StoreConfig, context: Context, member: string | undefined): Target {
  const { site, signal, rollupKeepMs } = context;
  const [store, side] = [createStore(config, context), repairSide(config, context, member)];
  const query = (statement: string) => (side ?? store).query(statement, signal);
  const equal = (tags: Partial<Tags>) =>
    Object.entries(tags).map(([key, value]) => `"${key}" = ${quoteLiteral(value)}`);
  const where = (tags: Partial<Tags>, range?: TimeRange): string => {
    const times = range ? [`time >= ${nsOf(range.fromMs)}`, `time < ${nsOf(range.toMs)}`] : [];
    return `WHERE ${[...equal(tags), ...times].join(' AND ')}`;
  };
  let hasHours: boolean | undefined;
  const policyOf = async (): Promise<string | undefined> => {
    hasHours ??= side && (await readPolicies(side, config.database, signal)).some(({ name }) => name === '1h');
    return hasHours || (side && rollupKeepMs) ? '1h' : undefined;
  };
  /** Creates the rollup retention policies if needed, since at a new site the rollup job may not have done so yet. */
  const settlePolicies = async (): Promise<void> => {
    if (!(await policyOf()) || hasHours || side === undefined || rollupKeepMs === undefined) return;
    for (const name of ROLLUP_LEVELS)
      await settlePolicy(side, { database: config.database, name, keepMs: rollupKeepMs[name] }, [], signal);
    hasHours = true;
  };
  const write = async (points: Point[]): Promise<WriteResult> => {
    if (side === undefined) return store.write(points, signal);
    await settlePolicies();
    return side.writeTo(points, { signal, ...(hasHours && { policy: '1h' }) });
  };
  const select = async (columns: string, { measurement }: Table, rest: string) => {
    const policy = await policyOf();
    return policy && !hasHours ? [] : query(`SELECT ${columns} FROM ${sourceOf(policy, measurement)} ${rest}`);
  };
  const read: Target['read'] = async (table, tags, range) => {
    const [series] = await select(table.fields.map((field) => `"${field}"`).join(), table, where(tags, range));
    const valuesOf = (row: unknown[]): Record<string, number> =>
      Object.fromEntries(table.fields.flatMap((field, at) => (row[at] === null ? [] : [[field, Number(row[at])]])));
    return new Map(series?.values.map(([timeMs, ...row]) => [Number(timeMs), valuesOf(row)]));
  };
  const selectEach = batched(PEEKS_MAX, async (all: [MeterSelect, ...MeterSelect[]]) => {
    const [{ columns, table, range, grouping = '' }] = all;
    const anyOf = all.map(({ tags }) => `(${equal(tags).join(' AND ')})`).join(' OR ');
    const found = await select(columns, table, `${where({}, range)} AND (${anyOf}) ${BY_METER}${grouping}`);
    const isOf = (tags: Tags, other: Record<string, string> = {}) =>
      Object.entries(tags).every(([key, value]) => other[key] === value);
    return all.map(({ tags }) => found.find((series) => isOf(tags, series.tags))?.values ?? []);
  });
  const rowsOf = (one: MeterSelect) => selectEach(one, JSON.stringify({ ...one, tags: undefined }));
  const readSteps: Watcher['readSteps'] = async (tags, range) =>
    new Map((await rowsOf({ columns: '"steps"', table: INPUTS, tags, range })) as [number, string][]);
  const watch = outputOf(config).isEmbedded ? side?.watch?.bind(side) : undefined;
  const watcher: Watcher | undefined = watch && {
    readSteps,
    async readSums(tags, range, timeZone) {
      const columns = `count("amount"), ${AMOUNTS.fields.map((field) => `sum("${field}")`).join()}`;
      const grouping = `, time(1d) fill(none) tz(${quoteLiteral(timeZone)})`;
      return (await rowsOf({ columns, table: AMOUNTS, tags, range, grouping })).map((row) => row.map(Number));
    },
    peek: batched<Tags, WatchResponse>(PEEKS_MAX, async ([tags, ...rest]) => {
      const { others = [], ...first } = await watch({ tags, action: 'peek', others: rest }, signal);
      return [first, ...others];
    }),
    async ask(request) {
      // Creates the retention policies before taking the list of changes, since a new policy marks the whole history as changed.
      if (request.action === 'take' && request.tags.device !== undefined) await settlePolicies();
      return watch(request, signal);
    },
    async replaceSteps(tags, range, wanted) {
      const stored = await readSteps(tags, range);
      // Overwrites an unwanted day with an empty list, since the store would record a DELETE as a change that needs recomputing.
      const points = [...new Set([...stored.keys(), ...wanted.keys()])].flatMap((ms) => {
        const steps = wanted.get(ms) ?? '[]';
        return steps === stored.get(ms)
          ? []
          : { measurement: INPUTS.measurement, tags, fields: { steps }, timeNs: nsOf(ms) };
      });
      if (points.length > 0) checkWritten(await write(points));
    },
  };
  return {
    name: member ?? store.name,
    watcher,
    source: influxQlSource(query, site, hasPolicies(config), async (request) => side?.scan?.(request, signal)),
    isVolatile: false,
    keptFromMs: side && rollupKeepMs && Math.floor(context.clock.wallMs() - rollupKeepMs['1h']),
    read,
    async list(table) {
      const rest = `${where({ site })} ${BY_METER}`;
      return (await select(`last("${table.fields[0]}")`, table, rest)).map(({ tags }) => tags as Tags);
    },
    async replace(table, tags, range, wanted) {
      const stored = await read(table, tags, range);
      const has = (slots: Slots, ms: number): boolean => slots.get(ms)?.[table.fields[0]] !== undefined;
      const stale = [...stored.keys()].filter((ms) => !wanted.has(ms) || (has(stored, ms) && !has(wanted, ms)));
      if (side !== undefined && stale.length > 0) {
        const [fromMs, toMs] = [stale[0] as number, (stale.at(-1) as number) + 1];
        await query(`DELETE FROM "${table.measurement}" ${where(tags, { fromMs, toMs })}`);
        for (const ms of stored.keys()) if (ms >= fromMs && ms < toMs) stored.delete(ms);
      }
      const changes = changesOf(table, stored, wanted, (value) => value);
      if (changes.size > 0) checkWritten(await write(pointsOf(table, tags, changes, (ms) => ms)));
      return [...changes.keys()];
    },
    drop: side && (({ measurement }, tags) => query(`DROP SERIES FROM "${measurement}" ${where(tags)}`)),
    close: async () => void (await Promise.all([store.close(), side?.close()])),
  };
}

/** VictoriaMetrics cannot replace a sample. A slot's value is the sum of its samples, and a correction adds the difference. */
function appendingTarget(config: StoreConfig, context: Context): Target {
  const { site, signal, clock } = context;
  const [store, reader] = [new VictoriaStore(config, context), new MetricsQlReader(config, context)];
  let visibleMs = clock.monotonicMs();
  const read = async (
    table: Table,
    tags: Tags,
    { fromMs, toMs }: TimeRange,
    lastMs = new Map<number, number>(),
  ): Promise<Slots> => {
    signal.throwIfAborted();
    const slots: Slots = new Map();
    for (const { field, timeMs, value } of await reader.samples({ ...table, tags }, Math.max(0, fromMs), toMs)) {
      const slotMs = bucketStart(timeMs, table.slotMs);
      if (slotMs < fromMs || slotMs >= toMs) continue;
      slots.set(slotMs, { ...slots.get(slotMs), [field]: (slots.get(slotMs)?.[field] ?? 0) + (value ?? 0) });
      lastMs.set(slotMs, Math.max(timeMs, lastMs.get(slotMs) ?? timeMs));
    }
    return slots;
  };
  return {
    name: store.name,
    source: metricsQlSource(reader, site),
    isVolatile: true,
    read,
    async list({ measurement, fields }) {
      const series = await reader.series(`${measurement}_${fields[0]}`, { site });
      return series.map(({ device = '', metric = '', unit = '' }) => ({ device, metric, site, unit }));
    },
    async replace(table, tags, range, wanted) {
      const lastMs = new Map<number, number>();
      const changes = changesOf(table, await read(table, tags, range, lastMs), wanted, (value, old) =>
        rounded(value - old),
      );
      if (changes.size === 0) return [];
      const { flushMs } = await store.volatility.current(signal);
      // The first sample is after the slot's start, since a query's window excludes its start.
      const timeOf = (slotMs: number): number => {
        const timeMs = lastMs.has(slotMs)
          ? Number(lastMs.get(slotMs)) + (store.volatility.limits.dedupMs || 1)
          : slotMs + 1;
        if (timeMs < slotMs + table.slotMs) return timeMs;
        throw new LatticeError('STORE_MISCONFIGURED', 'To store corrections, set -dedup.minScrapeInterval=1ms.');
      };
      const points = pointsOf(table, tags, changes, timeOf);
      checkWritten(await store.write(points, signal).finally(() => (visibleMs = clock.monotonicMs() + flushMs)));
      return [...changes.keys()];
    },
    async close() {
      reader.close();
      await store.close();
      if (visibleMs > clock.monotonicMs()) await delay(clock, visibleMs - clock.monotonicMs(), signal);
    },
  };
}

/** Rounds to 8 decimals, as the command `lattice data consumption` does. Adding 0 turns -0 into 0. */
export const rounded = (amount: number): number => Number(amount.toFixed(8)) + 0;
const nsOf = (ms: number): bigint => BigInt(ms) * 1_000_000n;

/** The values to write, for the fields that differ by more than rounding. VictoriaMetrics keeps 12 digits. */
function changesOf(
  { fields }: Table,
  stored: Slots,
  wanted: Slots,
  toWrite: (value: number, old: number) => number,
): Slots {
  const changes: Slots = new Map();
  for (const ms of new Set([...wanted.keys(), ...stored.keys()])) {
    for (const field of fields) {
      const [value, old] = [wanted.get(ms)?.[field], stored.get(ms)?.[field]];
      if (old === undefined ? value !== undefined : Math.abs((value ?? 0) - old) > 6e-9 + 1e-11 * Math.abs(old))
        changes.set(ms, { ...changes.get(ms), [field]: toWrite(value ?? 0, old ?? 0) });
    }
  }
  return changes;
}

function pointsOf({ measurement }: Table, tags: Tags, slots: Slots, timeOf: (slotMs: number) => number): Point[] {
  return Array.from(slots, ([ms, fields]) => ({ measurement, tags, fields, timeNs: nsOf(timeOf(ms)) }));
}

/** Throws if the store rejected a point, unless the point is older than the retention, as the start of the oldest day may be. */
function checkWritten({ rejected }: WriteResult): void {
  const refusal = rejected.find(({ reason }) => !isBeyondRetention(reason));
  if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', refusal.reason);
}

/** Combines the calls of one turn of the event loop that have the same key. `run` returns a result for each item, in order. */
function batched<Item, Result>(sizeMax: number, run: (items: [Item, ...Item[]]) => Promise<Result[]>) {
  const open = new Map<string, { items: Item[]; results: Promise<Result[]> }>();
  return async (item: Item, key = ''): Promise<Result> => {
    let batch = open.get(key);
    if (batch === undefined || batch.items.length >= sizeMax) {
      const items: Item[] = [];
      const results = new Promise(setImmediate).then(() => {
        open.delete(key);
        return run(items as [Item]);
      });
      batch = { items, results };
      open.set(key, batch);
    }
    const at = batch.items.push(item) - 1;
    return (await batch.results)[at] as Result;
  };
}
