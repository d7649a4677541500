import { MEASUREMENTS, ROLLUP_LEVELS, type RollupLevel } from '../../../core/protocol/index.ts';
import { type Database, inStoredOrder, type Measurement, type Series } from '../../engine/index.ts';
import { type QueryContext, yieldTurn } from '../context.ts';
import { TIME_MAX_NS, TIME_MIN_NS } from '../plan/index.ts';
import { type Facts, plainFacts, readList, type SensorList } from './sensor-list.ts';
import { Stored } from './stored.ts';

/** What the parts of a view share during one statement. */
export interface ViewContext extends QueryContext {
  home: Database;
  warnings: Set<string>;
  /**
   * Whether the statement or a subquery calls a function, such as `median`. If so, a read of raw rows throws ExpiredError when some have
   * expired, since omitting them would make the function's result wrong.
   */
  hasCalls: boolean;
  /** Set when a figure comes from the rollups of expired readings. */
  hasExpired?: boolean;
  /** Each visible device's entries in the sensor list, and its stored readings and rollups. Filled by `sensorsOf`, keyed by `keyOf`. */
  devices: Map<string, { site: string; device: string; listed: Facts[] | undefined; levels: Levels }>;
}

export type Level = 'raw' | RollupLevel;
export type Levels = Partial<Record<Level, Stored>>;
export type Sensor = Facts & { levels: Levels };

const keyOf = (site: string, device: string): string => `${site}\n${device}`;

export function withLevels({ devices }: ViewContext, facts: Facts): Sensor {
  return { levels: devices.get(keyOf(facts.site, facts.device))?.levels ?? {}, ...facts };
}

/**
 * Limits for devices that are not in the sensor list, whose metrics must be found by reading their history. A view shows at most
 * `devicesMax` of them, and their metrics are cached for `keepMs` plus `keepMsPerDevice` for each device in the view.
 */
const UNLISTED = { devicesMax: 5_000, keepMs: 60_000, keepMsPerDevice: 100 };
const NO_METRIC = /^(?:seq|boot|tq|.*~raw)$/;
const found = new WeakMap<Series, { sensors: Facts[]; fields: number; atMs: number }>();

export function measurementAt(home: Database, level: Level, name: string): Measurement | undefined {
  return (level === 'raw' ? home.defaultPolicy : home.policy(level))?.measurement(name);
}

/** Each site's sensor list, by the site's name. */
export async function listsOf(context: ViewContext): Promise<Map<string, SensorList>> {
  const [lists, measurement] = [new Map(), measurementAt(context.home, 'raw', MEASUREMENTS.sensors)];
  for (const series of measurement?.series() ?? []) {
    await yieldTurn(context);
    lists.set(series.tags.get('site'), await readList(new Stored(context, measurement!, [series]), context.nowNs));
  }
  return lists;
}

/** The sensors that the user may see, of all devices that have readings or rollups, in the order of their stored series. */
export async function sensorsOf(context: ViewContext): Promise<Facts[]> {
  const [{ sees = () => true, warnings, devices }, lists] = [context, await listsOf(context)];
  let unlisted = 0;
  for (const level of ['raw', ...ROLLUP_LEVELS] as const) {
    const measurement = measurementAt(context.home, level, MEASUREMENTS.reading);
    for (const [at, series] of inStoredOrder(measurement?.series()).entries()) {
      if (at % 1_000 === 0) await yieldTurn(context);
      const [site = '', device] = [series.tags.get('site'), series.tags.get('device')];
      if (device === undefined || !sees(site, device)) continue;
      const [key, listed] = [keyOf(site, device), lists.get(site)?.sensors.get(device)];
      if (!listed && !devices.has(key) && ++unlisted > UNLISTED.devicesMax) continue;
      const { levels } = devices.getOrInsertComputed(key, () => ({ site, device, listed, levels: {} as Levels }));
      levels[level] ??= new Stored(context, measurement!, [], level === 'raw' ? undefined : level);
      levels[level].series.push(series);
    }
  }
  if (unlisted > UNLISTED.devicesMax)
    warnings.add(`only ${UNLISTED.devicesMax} of the devices that the sensor list lacks are shown; "reading" has all`);
  const keepMs = UNLISTED.keepMs + devices.size * UNLISTED.keepMsPerDevice;
  const sensors: Facts[] = [];
  for (const { site, device, listed, levels } of devices.values()) {
    for (const facts of listed ?? (await findSensors(levels, context, keepMs)))
      if (sees(site, device, facts.metric)) sensors.push(facts);
  }
  return sensors;
}

async function findSensors(levels: Levels, { monotonicMs }: ViewContext, keepMs: number): Promise<Facts[]> {
  const byMetric = new Map<string, Facts>();
  for (const stored of [levels.raw, levels['1h'] ?? levels['1m']]) {
    if (stored === undefined) continue;
    const [series, { fields }] = [stored.series[0] as Series, stored.measurement];
    let entry = found.get(series);
    if (entry?.fields !== fields.size || monotonicMs() > entry.atMs + keepMs) {
      const suffix = stored === levels.raw ? '' : '_count';
      const names = [...fields.keys()]
        .flatMap((name) => (name.endsWith(suffix) ? name.slice(0, name.length - suffix.length) : []))
        .filter((name) => !NO_METRIC.test(name));
      const calls = names.map((name) => ['count', name + suffix] as const);
      const counts = await stored.fold(calls, { fromNs: TIME_MIN_NS, toNs: TIME_MAX_NS });
      const [site = '', device = ''] = [series.tags.get('site'), series.tags.get('device')];
      const sensors = names.flatMap((name, at) => (counts[at]?.length ? plainFacts(site, device, name) : []));
      entry = { sensors, fields: fields.size, atMs: monotonicMs() };
      found.set(series, entry);
    }
    for (const facts of entry.sensors) byMetric.set(facts.metric, facts);
  }
  return [...byMetric.values()];
}
