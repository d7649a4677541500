import { HOUR_MS } from '../../../core/base/time/units.ts';
import { ROLLUP_BUCKET_MS, type RollupPart, rollupField } from '../../../core/protocol/index.ts';
import type { Field, ScanRange, ScanRow } from '../../engine/index.ts';
import { type Aggregation, type Computed, ExpiredError } from '../computed.ts';
import { withReader } from '../reader.ts';
import { rangeWithin } from '../select/index.ts';
import { type FoldRange, type Grid, PARTS, windowAt } from '../vector/index.ts';
import { type Sensor, type ViewContext, withLevels } from './catalogue.ts';
import type { Facts } from './sensor-list.ts';
import type { SeriesOf } from './series.ts';
import { type Figure, Summaries } from './summaries.ts';
import { bucketsAround, bucketsWithin, nsOf, rangeOf, type Tier, tiersOf } from './tiers.ts';

type Series = SeriesOf<Facts>;
type Request = Omit<Aggregation, 'calls'> & { isFinest: boolean };

/**
 * The time windows to use for a query without GROUP BY time. The store reads minima and maxima from rollups only when it groups by time.
 */
const LONG_WINDOWS: Grid = { lengthNs: nsOf(1_000 * HOUR_MS), offsetNs: 0n };
const EXPIRED = 'some readings in this range have expired';

const inUnit = ({ scale, shift }: Sensor, value: unknown, count = 1): number => Number(value) * scale + shift * count;
const sinceStart = ({ startNs }: Sensor, range: FoldRange) => rangeWithin(range, { ...range, fromNs: startNs });
const hourOf = (atNs: bigint, range: FoldRange): FoldRange =>
  rangeWithin(range, rangeOf(bucketsAround({ fromNs: atNs, toNs: atNs }, HOUR_MS)));

/** `lattice_value`: each sensor's readings, and their rollups where they have expired. */
export class Values implements Computed<Series> {
  readonly #context: ViewContext;
  #needsReadings = false;

  constructor(context: ViewContext) {
    this.#context = context;
  }

  async page(series: Series, _: readonly Field[], asked: ScanRange): Promise<ScanRow[]> {
    const sensor = withLevels(this.#context, series.sensor);
    const [range, { raw }] = [{ ...asked, ...sinceStart(sensor, asked) }, sensor.levels];
    this.#needsReadings = this.#context.hasCalls;
    const rows = raw?.numeric(sensor.metric) ? await raw.page([sensor.metric], range) : [];
    if (rows.length === range.rowsMax) range[range.descending ? 'fromNs' : 'toNs'] = (rows.at(-1) as ScanRow)[0];
    for (const tier of await tiersOf(this.#context, sensor, range, {})) {
      if (!(await hasRollups(sensor, tier))) continue;
      if (this.#needsReadings) throw new ExpiredError();
      this.#context.warnings.add(`${EXPIRED} and are omitted; mean("value") with GROUP BY time covers them`);
    }
    return rows.map(([timeNs, value]) => [timeNs, inUnit(sensor, value)]);
  }

  async completeSince(series: Series, asked: FoldRange): Promise<bigint | undefined> {
    if (!this.#needsReadings) return undefined;
    const sensor = withLevels(this.#context, series.sensor);
    const tiers = await tiersOf(this.#context, sensor, sinceStart(sensor, asked), { isFinest: true });
    for (const { level, range } of tiers.reverse()) {
      if (level === 'raw') continue;
      const end = await sensor.levels[level]?.end(rollupField(sensor.metric, 'count'), range, true);
      if (end) return end.timeNs + nsOf(ROLLUP_BUCKET_MS[level]);
    }
    return undefined;
  }

  async last(
    series: Series,
    asked: FoldRange,
    isFinest = false,
  ): Promise<{ timeNs: bigint; value: number } | undefined> {
    const sensor = withLevels(this.#context, series.sensor);
    const [{ levels, metric }, range] = [sensor, sinceStart(sensor, asked)];
    const newest = await levels.raw?.end(metric, range, true);
    const after = newest ? { ...range, fromNs: newest.timeNs } : range;
    for (const tier of (await tiersOf(this.#context, sensor, after, { isFinest })).reverse()) {
      if (tier.level === 'raw') continue;
      const end = await levels[tier.level]?.end(
        rollupField(metric, 'last'),
        await this.#uncut(sensor, tier, after),
        true,
      );
      if (end === undefined) continue;
      this.#context.hasExpired = true;
      if (tier.level === '1h' && !isFinest) return this.last(series, hourOf(end.timeNs, range), true);
      return { timeNs: end.timeNs, value: inUnit(sensor, end.value) };
    }
    return newest && { timeNs: newest.timeNs, value: inUnit(sensor, newest.value) };
  }

  async fold(series: readonly Series[], { calls, grid, range }: Aggregation): Promise<Figure[][] | undefined> {
    const names = calls.map(({ name }) => name);
    if (!names.every((name) => PARTS.has(name))) return undefined;
    // `last` across several sensors needs the finest data, since a rollup does not show which sensor reported last.
    const isFinest = series.length > 1 && names.includes('last');
    const results = await this.summarize(series, names, { grid, range, isFinest });
    const timeNs = grid === undefined && names.length === 1 ? results[0]?.[0]?.timeNs : undefined;
    // A lone selector such as `max` returns its reading's time, so search the winning hour again at the finest level.
    return timeNs === undefined
      ? results
      : this.summarize(series, names, { grid, range: hourOf(timeNs, range), isFinest: true });
  }

  summarize(series: readonly Series[], names: string[], request: Request): Promise<Figure[][]> {
    const parts = [...new Set(names.flatMap((name) => PARTS.get(name) ?? []))];
    return withReader(this.#context, async (reader) => {
      const summaries = new Summaries(reader);
      for (const one of series) {
        const sensor = withLevels(this.#context, one.sensor);
        const { grid, isFinest } = request;
        const range = sinceStart(sensor, request.range);
        if (sensor.isEvent && !sensor.levels.raw?.numeric(sensor.metric)) {
          // Beside another function, the count of a text would spoil a mean.
          if (names.every((name) => name === 'count')) summaries.add('count', await textCounts(sensor, range, grid));
          continue;
        }
        const tiers = await filled(sensor, await tiersOf(this.#context, sensor, range, request));
        const isPlain = sensor.scale === 1 && sensor.shift === 0 && tiers.every(({ level }) => level === 'raw');
        // Fast path: most lines of a chart are one sensor's readings, with no partial results to combine.
        if (isPlain && grid && series.length === 1 && sensor.levels.raw)
          return (await sensor.levels.raw.fold(
            names.map((name) => [name, sensor.metric]),
            range,
            grid,
            isFinest,
          )) as Figure[][];
        await this.#add(summaries, sensor, parts, { ...request, range, tiers });
      }
      return names.map((name) => summaries.results(name));
    });
  }

  async #add(
    summaries: Summaries,
    sensor: Sensor,
    parts: RollupPart[],
    request: Request & { tiers: Tier[] },
  ): Promise<void> {
    const [{ grid, isFinest, range, tiers }, { metric, levels }] = [request, sensor];
    for (const tier of tiers) {
      this.#context.hasExpired ||= tier.level !== 'raw';
      const calls = parts.map((part): [string, string] =>
        tier.level === 'raw' ? [part, metric] : [part === 'count' ? 'sum' : part, rollupField(metric, part)],
      );
      const [within, windows] = [await this.#uncut(sensor, tier, range), grid ?? (isFinest ? undefined : LONG_WINDOWS)];
      const found = ((await levels[tier.level]?.fold(calls, within, windows, isFinest)) ?? []) as Figure[][];
      const counts = found[parts.indexOf('count')];
      for (const [call, figures] of found.entries()) {
        figures.forEach((figure, at) => {
          if (grid === undefined) figure.window = 0;
          if (figures !== counts)
            figure.value = inUnit(sensor, figure.value, parts[call] === 'sum' ? counts?.[at]?.value : 1);
        });
      }
      for (const [call, figures] of found.entries()) summaries.add(parts[call] as RollupPart, figures);
    }
  }

  /**
   * Returns the tier's time range, without the rollup buckets that lie partly outside `range`. Adds a warning if a bucket with data may
   * straddle the edge of the range or of a GROUP BY window, since the result is then inexact.
   */
  async #uncut(sensor: Sensor, tier: Tier, range: FoldRange): Promise<FoldRange> {
    if (tier.level === 'raw') return tier.range;
    const bucket = tier.level === '1h' ? 'hour' : 'minute';
    for (const span of tier.cut)
      if (await hasRollups(sensor, { ...tier, range: rangeOf(span) }))
        this.#context.warnings.add(`${EXPIRED}; each whole ${bucket} of the range counts there at its start`);
    return rangeWithin(tier.range, rangeOf(bucketsWithin(range, ROLLUP_BUCKET_MS[tier.level])));
  }
}

/** Counts an event's texts in each window. They have no rollups. */
async function textCounts({ levels, metric }: Sensor, range: FoldRange, grid: Grid | undefined): Promise<Figure[]> {
  const counts = new Map<number, number>();
  for (let { fromNs } = range; ;) {
    const rows = (await levels.raw?.page([metric], { ...range, fromNs, descending: false, rowsMax: 5_000 })) ?? [];
    if (rows.length === 0) return Array.from(counts, ([window, value]) => ({ window, value }));
    for (const [timeNs] of rows) {
      const window = grid ? windowAt(grid, timeNs) : 0;
      counts.set(window, (counts.get(window) ?? 0) + 1);
      fromNs = timeNs + 1n;
    }
  }
}

/** Drops the rollup tiers in whose range the sensor has no rollups. */
async function filled(sensor: Sensor, tiers: Tier[]): Promise<Tier[]> {
  const kept: Tier[] = [];
  for (const tier of tiers) if (tier.level === 'raw' || (await hasRollups(sensor, tier))) kept.push(tier);
  return kept;
}

async function hasRollups({ levels, metric }: Sensor, { level, range }: Tier): Promise<boolean> {
  return level !== 'raw' && (await levels[level]?.end(rollupField(metric, 'count'), range, false)) !== undefined;
}
