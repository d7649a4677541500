import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import type { Clock, Span } from '../../base/time/index.ts';
import { DAY_MS, HOUR_MS } from '../../base/time/units.ts';
import { MEASUREMENTS, type RollupLevel, type RollupPart, rollupField } from '../../protocol/index.ts';
import { type Answer, HttpClient, unreachableAt } from './http-client.ts';
import {
  type Bucket,
  checkStatus,
  type EngineReader,
  type MetricRange,
  type ReadingCount,
  type ReadTarget,
  rollupMeasurement,
} from './reader.ts';
import { type StoreConfig, type StoreDeps, withoutLogin } from './target.ts';
import { flagDurationMs } from './victoria-duration.ts';

/** Up to this many samples are fetched to count them without duplicates, at about 20 bytes each. */
const EXACT_COUNT_MAX = 1_000_000;
/** Stays below VictoriaMetrics' -search.maxPointsPerTimeseries, which is 30,000 by default. */
const POINTS_PER_QUERY = 10_000;

const sample = z.tuple([z.number(), z.string()]);
const resultSchema = z.object({
  isPartial: z.boolean().optional(),
  data: z.object({
    result: z.array(
      z.object({
        metric: z.record(z.string(), z.string()).default({}),
        value: sample.optional(),
        values: z.array(sample).default([]),
      }),
    ),
  }),
});
const exportedSchema = z.object({
  metric: z.record(z.string(), z.string()),
  values: z.array(z.number().nullable()),
  timestamps: z.array(z.number()),
});

interface FieldSeries {
  measurement: string;
  tags: Record<string, string>;
  fields: readonly string[];
}

/** Reads VictoriaMetrics, which stores the field f of the measurement m as the metric m_f, with the database as the label db. */
export class MetricsQlReader implements EngineReader {
  readonly #database: string;
  readonly #url: string;
  readonly #http: HttpClient;
  readonly #clock: Clock;
  readonly #metricsPages: HttpClient[];

  constructor(target: ReadTarget & Pick<StoreConfig, 'metricsUrls'>, deps: StoreDeps) {
    this.#database = target.database;
    const url = target.queryUrl ?? target.url;
    this.#url = withoutLogin(url);
    this.#http = new HttpClient({ ...target, url }, deps);
    this.#clock = deps.clock;
    this.#metricsPages = (target.metricsUrls ?? []).map((page) => new HttpClient({ ...target, url: page }, deps));
  }

  async buckets(range: MetricRange, bucketMs: number, level?: RollupLevel): Promise<Bucket[]> {
    const { measurement, metric, site, device } = range;
    const of = (part: RollupPart | 'avg'): Promise<Map<number, number>> => {
      const name = level
        ? `${rollupMeasurement(level)}_${rollupField(metric, part === 'avg' ? 'sum' : part)}`
        : `${measurement}_${metric}`;
      const rollup = level && (part === 'avg' || part === 'count') ? 'sum' : part;
      return this.#perBucket(rollup, this.selector([name], { site, device }), range, bucketMs);
    };
    const [values, counts, ...others] = await Promise.all([of('avg'), of('count'), of('min'), of('max'), of('last')]);
    return [...values].map(([startMs, value]) => {
      const count = counts.get(startMs) ?? 1;
      const mean = level ? value / count : value;
      const [min = mean, max = mean, last = mean] = others.map((each) => each.get(startMs));
      return { startMs, count, mean, min, max, last, ...(level && { level }) };
    });
  }

  async values({ measurement, metric, site, device, fromMs, toMs }: MetricRange): Promise<number[]> {
    const series = await this.export(this.selector([`${measurement}_${metric}`], { site, device }), fromMs, toMs);
    return series.flatMap(({ values }) => values.filter((value) => value !== null));
  }

  /** Each sample that these fields of a series have in a range. */
  async samples(
    series: FieldSeries,
    fromMs: number,
    toMs: number,
  ): Promise<{ field: string; timeMs: number; value: number | null }[]> {
    const names = series.fields.map((field) => `${series.measurement}_${field}`);
    const found = await this.export(this.selector(names, series.tags), fromMs, toMs);
    // Keep only the exact series, because a selector also matches series with additional labels.
    const own = found.filter(({ metric }) =>
      Object.keys(metric).every((label) => label === '__name__' || label === 'db' || Object.hasOwn(series.tags, label)),
    );
    return own.flatMap(({ metric, timestamps, values }) => {
      const field = (metric['__name__'] ?? '').slice(series.measurement.length + 1);
      return timestamps.map((timeMs, at) => ({ field, timeMs, value: values[at] ?? null }));
    });
  }

  /** The timestamp of the first or last sample that these fields have in a range. */
  async edgeMs(edge: 'first' | 'last', series: FieldSeries, fromMs: number, toMs: number): Promise<number | undefined> {
    // The window has the limits that countReadings explains, and must not end within -search.latencyOffset of now.
    const nowMs = Math.round(this.#clock.wallMs());
    const [startMs, endMs] = [Math.max(fromMs, 2 * DAY_MS), Math.min(toMs, nowMs + 2 * DAY_MS)];
    if (startMs > endMs) return undefined;
    const atMs = Math.min(endMs, nowMs - HOUR_MS);
    const window = `[${endMs - startMs + 1}ms] offset ${atMs - endMs}ms`;
    const found: number[] = [];
    for (const field of series.fields) {
      const query = `t${edge}_over_time(${this.selector([`${series.measurement}_${field}`], series.tags)}${window})`;
      for (const { value } of await this.#query('/api/v1/query', { query, time: seconds(atMs) }))
        found.push(Math.round(Number(value?.[1]) * 1_000));
    }
    return found.sort((one, other) => one - other).at(edge === 'first' ? 0 : -1);
  }

  /**
   * The last sample up to `toMs` of each of a site's series, keyed by `DEVICE/FIELD`. VictoriaMetrics mishandles a window that starts
   * before 1970 or a query time close to the present, so the window starts two days after the epoch, and the query is evaluated an hour
   * before `toMs`, with an offset that makes up for that hour.
   */
  async latest(site: string, toMs: number): Promise<Map<string, { timeMs: number; value: number }>> {
    const prefix = `${MEASUREMENTS.reading}_`;
    const window = `${this.selector([prefix], { site }, '.+')}[${toMs - 2 * DAY_MS}ms] offset -${HOUR_MS}ms`;
    const read = async (rollup: string): Promise<Map<string, number>> => {
      const query = `${rollup}_over_time(${window}) keep_metric_names`;
      const found = await this.#query('/api/v1/query', { query, time: seconds(toMs - HOUR_MS) });
      return new Map(
        found.map(({ metric, value }) => [
          `${metric['device']}/${metric['__name__']?.slice(prefix.length)}`,
          Number(value?.[1]),
        ]),
      );
    };
    const [times, values] = [await read('tlast'), await read('last')];
    return new Map(
      [...values].map(([key, value]) => [key, { timeMs: Math.round((times.get(key) ?? 0) * 1_000), value }]),
    );
  }

  /** The count or sum of all selected samples in each UTC day of a half-open range. */
  async totalsByDay(
    rollup: 'count' | 'sum',
    selector: string,
    fromMs: number,
    toMs: number,
  ): Promise<Map<number, number>> {
    const nowMs = Math.round(this.#clock.wallMs());
    const [startMs, endMs] = [Math.max(fromMs, 7 * DAY_MS), Math.min(toMs, nowMs + 2 * DAY_MS)];
    const [firstMs, lastMs] = [Math.ceil(startMs / DAY_MS) * DAY_MS, endMs - (endMs % DAY_MS)];
    const whole = { fromMs: firstMs, toMs: lastMs - 1 };
    // Without `keep_metric_names`, the rollup function drops metric names, and series with otherwise equal labels would collide.
    const totals = await this.#perBucket(rollup, selector, whole, DAY_MS, ' keep_metric_names');
    const edges: Span[] =
      firstMs > lastMs
        ? [[startMs, endMs]]
        : [
            [startMs, firstMs],
            [lastMs, endMs],
          ];
    for (const [from, to] of edges.filter((edge) => edge[0] < edge[1])) {
      const atMs = Math.min(to - 1, nowMs - HOUR_MS);
      const query = `sum(${rollup}_over_time(${selector}[${to - from}ms] offset ${atMs - to + 1}ms) keep_metric_names)`;
      const [series] = await this.#query('/api/v1/query', { query, time: seconds(atMs) });
      if (series?.value) totals.set(from - (from % DAY_MS), Number(series.value[1]));
    }
    return totals;
  }

  /** The values that a label has ever had in the series of a measurement with these tags. */
  labelValues(label: string, measurement: string, tags: Record<string, string>): Promise<string[]> {
    return this.#list(`/api/v1/label/${label}/values`, this.selector([`${measurement}_`], tags, '.+'), z.string());
  }

  /** The labels of each series that a metric has ever had with these tags. */
  series(metric: string, tags: Record<string, string>): Promise<Record<string, string>[]> {
    return this.#list('/api/v1/series', this.selector([metric], tags), exportedSchema.shape.metric);
  }

  async countReadings(omitsSite?: (site: string) => boolean, span: Span = [0, Infinity]): Promise<ReadingCount> {
    if (omitsSite === undefined) return this.#countReadings({}, span);
    const sum: ReadingCount = { points: 0, numbered: 0 };
    for (const site of await this.labelValues('site', MEASUREMENTS.reading, {})) {
      if (omitsSite(site)) continue;
      const { points, numbered, oldestMs, mayCountTwice } = await this.#countReadings({ site }, span);
      sum.points += points;
      sum.numbered += numbered;
      if (oldestMs !== undefined) sum.oldestMs = Math.min(oldestMs, sum.oldestMs ?? oldestMs);
      if (mayCountTwice) sum.mayCountTwice = true;
    }
    return sum;
  }

  async #countReadings(tags: Record<string, string>, [fromMs, toMs]: Span): Promise<ReadingCount> {
    // End the query two days ahead, the latest timestamp that VictoriaMetrics accepts. Its window must not start before 1970, or
    // it matches nothing.
    const endMs = Math.min(toMs - 1, Math.round(this.#clock.wallMs()) + 2 * DAY_MS);
    const [all, seq] = ['tq', 'seq'].map((field) => this.selector([`${MEASUREMENTS.reading}_${field}`], tags));
    const overAll = async (aggregate: string, rollup: string, selector = ''): Promise<number | undefined> => {
      const query = `${aggregate}(${rollup}_over_time(${selector}[${endMs - Math.max(DAY_MS, fromMs - 1)}ms]))`;
      const [series] = await this.#query('/api/v1/query', { query, time: seconds(endMs) });
      return series?.value && Number(series.value[1]);
    };
    const [points = 0, oldestS] = await Promise.all([overAll('sum', 'count', all), overAll('min', 'tfirst', all)]);
    const oldestMs = oldestS && oldestS * 1_000;
    if (points > EXACT_COUNT_MAX) {
      const [numbered = 0, dedup] = await Promise.all([overAll('sum', 'count', seq), this.deduplicates()]);
      return { points, numbered, oldestMs, ...(!dedup && { mayCountTwice: true }) };
    }
    const distinct = async (selector = ''): Promise<number> => {
      const lines = await this.export(selector, Math.max(0, fromMs), endMs);
      const within = (times: number[]): number[] => times.filter((ms) => ms >= fromMs && ms < toMs);
      const series = [...Map.groupBy(lines, ({ metric }) => JSON.stringify(metric)).values()];
      return series.reduce(
        (sum, parts) => sum + new Set(parts.flatMap(({ timestamps }) => within(timestamps))).size,
        0,
      );
    };
    return { points: await distinct(all), numbered: await distinct(seq), oldestMs };
  }

  /** The shortest that a process reports. A cluster's vmselect lacks the flag, so there it takes `metricsUrls`. */
  async retentionMs(): Promise<number | undefined> {
    const pages = this.#metricsPages.map((http) => http.send({ method: 'GET', path: '' }).catch(() => undefined));
    const others = (await Promise.all(pages)).map((page) => flagIn(page?.body ?? '', 'retentionPeriod'));
    const known = [await this.#flag('retentionPeriod'), ...others].flatMap((text) => flagDurationMs(text) || []);
    return known.length === 0 ? undefined : Math.min(...known);
  }

  /** Runs a query now, and discards the result. */
  async evaluate(query: string): Promise<void> {
    await this.#query('/api/v1/query', { query });
  }

  /** Whether the server deduplicates samples with the same timestamp; undefined if unknown. */
  async deduplicates(): Promise<boolean | undefined> {
    const interval = await this.#flag('dedup.minScrapeInterval');
    return interval === undefined ? undefined : interval !== '0s';
  }

  close(): void {
    for (const http of [this.#http, ...this.#metricsPages]) http.close();
  }

  /**
   * A window at t covers (t - window, t], and points within -search.latencyOffset of now are replaced by older ones. So the query
   * runs earlier, with a negative offset that makes each window exactly one bucket.
   */
  async #perBucket(
    rollup: string,
    selector: string,
    range: Pick<MetricRange, 'fromMs' | 'toMs'>,
    bucketMs: number,
    modifier = '',
  ) {
    const lastMs = range.toMs - (range.toMs % bucketMs);
    const shiftMs = Math.max(0, Math.ceil((lastMs - this.#clock.wallMs()) / HOUR_MS) * HOUR_MS) + HOUR_MS;
    const window = `${selector}[${bucketMs}ms] offset -${shiftMs + bucketMs - 1}ms`;
    const query = `${{ count: 'sum', last: 'max' }[rollup] ?? rollup}(${rollup}_over_time(${window})${modifier})`;
    const found = new Map<number, number>();
    const firstMs = Math.ceil(Math.max(range.fromMs - bucketMs + 1, DAY_MS) / bucketMs) * bucketMs;
    for (let startMs = firstMs; startMs <= lastMs; startMs += POINTS_PER_QUERY * bucketMs) {
      const endMs = Math.min(lastMs, startMs + (POINTS_PER_QUERY - 1) * bucketMs);
      const span = { start: seconds(startMs - shiftMs), end: seconds(endMs - shiftMs), step: `${bucketMs}ms` };
      const [series] = await this.#query('/api/v1/query_range', { query, ...span });
      for (const [atS, value] of series?.values ?? []) found.set(Math.round(atS * 1_000) + shiftMs, Number(value));
    }
    return found;
  }

  /** Builds a series selector with a dummy filter that changes every second, because a cached selector misses new series for 10 s. */
  selector(names: readonly string[], labels: Record<string, string | string[]> = {}, suffixPattern = ''): string {
    const anyOf = (all: readonly string[]) => all.map((one) => one.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|');
    const test = (value: string | string[]): string =>
      typeof value === 'string' ? `=${JSON.stringify(value)}` : `=~${JSON.stringify(anyOf(value))}`;
    const filters = Object.entries({ db: this.#database, ...labels }).map(
      ([label, value]) => `${label.replace(/^\d|[^\p{L}\d_]/gu, '\\$&')}${test(value)}`,
    );
    const second = Math.floor(this.#clock.wallMs() / 1_000);
    return `{__name__=~${JSON.stringify(anyOf(names) + suffixPattern)},${filters.join(',')},lattice_at!="${second}"}`;
  }

  async #list<T>(path: string, selector: string, item: z.ZodType<T>): Promise<T[]> {
    const body = await this.#post(path, { 'match[]': selector, start: seconds(DAY_MS) });
    const items = tryParseJson(body, z.object({ data: z.array(item) }))?.data;
    if (items === undefined) throw this.#notVictoria('its response has another format');
    return items;
  }

  async #query(path: string, parameters: Record<string, string>) {
    const result = tryParseJson(await this.#post(path, { ...parameters, nocache: '1' }), resultSchema);
    if (result === undefined) throw this.#notVictoria('its response has another format');
    if (result.isPartial) throw new LatticeError('STORE_UNREACHABLE', `${this.#url}: a vmstorage node is offline.`);
    return result.data.result;
  }

  async export(selector: string, fromMs: number, toMs: number): Promise<z.output<typeof exportedSchema>[]> {
    // Widen the range to whole seconds, because VictoriaMetrics may round a fraction in a way that narrows it.
    const span = { start: String(Math.floor(fromMs / 1_000)), end: String(Math.ceil(toMs / 1_000)) };
    const lines = (await this.#post('/api/v1/export', { 'match[]': selector, ...span })).split('\n').filter(Boolean);
    const series = lines.map((line) => tryParseJson(line, exportedSchema));
    if (series.every((each) => each !== undefined)) return series;
    throw this.#notVictoria('its export has another format');
  }

  async #post(path: string, form: Record<string, string>): Promise<string> {
    const body = new URLSearchParams(form).toString();
    const answer = await this.#send({ method: 'POST', path, body, contentType: 'application/x-www-form-urlencoded' });
    checkStatus(this.#url, answer);
    if (answer.status === 200) return answer.body;
    const error = tryParseJson(answer.body, z.object({ error: z.string() }))?.error;
    if (answer.status === 422 && error !== undefined) throw new LatticeError('QUERY_SYNTAX', `${error}.`);
    throw this.#notVictoria(`HTTP ${answer.status}`);
  }

  async #flag(name: string): Promise<string | undefined> {
    return flagIn((await this.#send({ method: 'GET', path: '/metrics' })).body, name);
  }

  #send(request: Parameters<HttpClient['send']>[0]): Promise<Answer> {
    return this.#http.send(request).catch((cause: unknown) => {
      throw unreachableAt(this.#url, cause);
    });
  }

  #notVictoria(reason: string): LatticeError {
    const advice = 'A cluster is queried at vmselect, as in http://HOST:8481/select/0/prometheus';
    return new LatticeError('STORE_MISCONFIGURED', `${this.#url} does not answer MetricsQL (${reason}). ${advice}.`);
  }
}

const seconds = (ms: number): string => String(ms / 1_000);
const flagIn = (page: string, name: string): string | undefined =>
  new RegExp(`^flag\\{name="${name}", ?value="([^"]*)"`, 'm').exec(page)?.[1];
