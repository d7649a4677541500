import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { DAY_MS, HOUR_MS, minus, type Span } from '../../base/time/index.ts';
import { isMeshName, MEASUREMENTS, ROLLUP_PARTS, type RollupLevel, rollupField } from '../../protocol/index.ts';
import { agreedDays, type Days, type DaysQuery, readDays } from './days.ts';
import { outputOf } from './descriptors.ts';
import { type Answer, HttpClient, unreachableAt } from './http-client.ts';
import { quoteIdentifier, quoteLiteral } from './influxql-quoting.ts';
import { responseSchema, type Series } from './query.ts';
import {
  type Bucket,
  checkStatus,
  type EngineReader,
  hasPolicies,
  type MetricRange,
  type ReadingCount,
  type ReadTarget,
  rollupMeasurement,
} from './reader.ts';
import { type ReadScan, requestScan, SCAN_VALUES_MAX, STEP_PARTS } from './scan.ts';
import { type StoreDeps, withoutLogin } from './target.ts';

/** The number of readings that were deleted on purpose, with a sequence number and in all. */
export const COUNT_DELETED = `SELECT sum("numbered"), sum("readings") FROM "${MEASUREMENTS.deletion}"`;

const ALL_TIME: Span = [-Infinity, Infinity];

function whereIn(span: Span, condition: string | undefined): string {
  const times = span.flatMap((ms, end) => (Number.isFinite(ms) ? `time ${end ? '<' : '>='} ${ms}ms` : []));
  const all = [...times, ...(condition ? [`(${condition})`] : [])];
  return all.length > 0 ? ` WHERE ${all.join(' AND ')}` : '';
}

/**
 * Counts the readings that a gateway wrote (field `tq`), and those with a sequence number (field `seq`). It uses the counts in `days`, and
 * queries only the time that `days` does not cover.
 */
export async function countReadings(
  days: Days,
  query: (text: string) => Promise<Series[]>,
  condition?: string,
  [fromMs, toMs] = ALL_TIME,
) {
  const counts = { numbered: 0, points: 0 };
  const [first, end] = [Math.ceil(fromMs / DAY_MS), Math.floor(toMs / DAY_MS)];
  const found: (typeof counts)[] = days.summaries.filter(({ day }) => !(day < first || day >= end));
  const summarized = minus(days.spans, [
    [-Infinity, first * DAY_MS],
    [end * DAY_MS, Infinity],
  ]);
  for (const span of minus([[fromMs, toMs]], summarized)) {
    const [series] = await query(
      `SELECT count("seq"), count("tq") FROM "${MEASUREMENTS.reading}"${whereIn(span, condition)}`,
    );
    found.push({ numbered: Number(series?.values[0]?.[1] ?? 0), points: Number(series?.values[0]?.[2] ?? 0) });
  }
  for (const { numbered, points } of found) {
    counts.numbered += numbered;
    counts.points += points;
  }
  return counts;
}

const UNIT_MS: Record<string, number> = { h: HOUR_MS, m: 60_000, s: 1_000 };
/** A longer query is posted, because servers limit the length of a URL. */
const URL_QUERY_MAX = 4_000;
const DAYS_TIMEOUT_MS = 5_000;
const bucketsSchema = z.object({
  buckets: z.array(z.object({ retentionRules: z.array(z.object({ everySeconds: z.number() })) })),
});

/** Reads the embedded store and InfluxDB through the 1.x query API, which InfluxDB 2 and 3 also serve. */
export class InfluxQlReader implements EngineReader {
  readonly warnings = new Set<string>();
  readonly #target: ReadTarget;
  readonly #deps: StoreDeps;
  readonly #url: string;
  readonly #http: HttpClient;
  #canScan: boolean;

  constructor(target: ReadTarget, deps: StoreDeps) {
    this.#target = target;
    this.#canScan = outputOf(target).isEmbedded === true;
    this.#deps = deps;
    const url = target.queryUrl ?? target.url;
    this.#url = withoutLogin(url);
    this.#http = new HttpClient({ ...target, url }, deps);
  }

  readonly scan: ReadScan = async (request) => {
    if (!this.#canScan) return undefined;
    const page = await requestScan({ ...request, database: this.#target.database }, async (sent) => {
      const answer = await this.#http.exchange(sent).catch((cause) => Promise.reject(unreachableAt(this.#url, cause)));
      // Throw on a wrong password instead of falling back to InfluxQL, which would count as a second failed login.
      if (answer.status === 401) checkStatus(this.#url, answer);
      this.#canScan = answer.status !== 403 && answer.status !== 404;
      return answer;
    });
    for (const text of page?.warnings ?? []) this.warnings.add(text);
    return page;
  };

  async buckets(range: MetricRange, stepMs: number, level?: RollupLevel): Promise<Bucket[]> {
    const { site, device, metric, measurement } = range;
    const fields = level ? STEP_PARTS.map((part) => rollupField(metric, part)) : [metric];
    const request = { site, device, fields, level, stepMs, toMs: range.toMs + 1, valuesMax: SCAN_VALUES_MAX };
    const buckets: Bucket[] = [];
    for (let { fromMs } = range; fromMs < request.toMs;) {
      const page = measurement === MEASUREMENTS.reading && (await this.scan({ ...request, fromMs }));
      if (!page) return this.#queryBuckets(range, stepMs, level);
      const [times, mins, maxs, sums, counts, lasts] = page.columns;
      times?.forEach((startMs, at) => {
        const count = counts![at]!;
        const bucket = {
          startMs,
          mean: sums![at]! / count,
          count,
          min: mins![at]!,
          max: maxs![at]!,
          last: lasts![at]!,
        };
        buckets.push(level ? { ...bucket, level } : bucket);
      });
      fromMs = page.nextMs ?? request.toMs;
    }
    return buckets;
  }

  async #queryBuckets(range: MetricRange, bucketMs: number, level?: RollupLevel): Promise<Bucket[]> {
    const rest = `${whereOf(range)} GROUP BY time(${bucketMs}ms) fill(none)`;
    const field = quoteIdentifier(range.metric);
    const measurement = quoteIdentifier(range.measurement);
    if (level === undefined) {
      const parts = ['mean', 'count', 'min', 'max', 'last'].map((part) => `${part}(${field})`);
      const rows = await this.#numbers(`SELECT ${parts.join(', ')} FROM ${measurement} ${rest}`);
      return rows.map(([startMs = 0, mean = 0, count = 0, min = 0, max = 0, last = 0]) => ({
        startMs,
        mean,
        count,
        min,
        max,
        last,
      }));
    }
    const parts = ROLLUP_PARTS.map(
      (part) => `${part === 'count' ? 'sum' : part}(${quoteIdentifier(rollupField(range.metric, part))})`,
    );
    const source = hasPolicies(this.#target) ? `"${level}".${measurement}` : `"${rollupMeasurement(level)}"`;
    const [series] = await this.query(`SELECT ${parts.join(', ')} FROM ${source} ${rest}`).catch((error: unknown) => {
      // Return no rows if the rollup's retention policy is missing: rollups are off, or have not run yet.
      if (error instanceof LatticeError && /retention policy not found/.test(error.message)) return [];
      throw error;
    });
    return ((series?.values ?? []) as [number, ...(number | null)[]][]).flatMap(
      ([startMs, sum, count, min, max, last]) => {
        if (typeof sum !== 'number' || !count) return [];
        const mean = sum / count;
        return { startMs, mean, count, min: min ?? mean, max: max ?? mean, last: last ?? mean, level };
      },
    );
  }

  async values(range: MetricRange): Promise<number[]> {
    const statement = `SELECT ${quoteIdentifier(range.metric)} FROM ${quoteIdentifier(range.measurement)}`;
    return (await this.#numbers(`${statement} ${whereOf(range)}`)).map(([, value = 0]) => value);
  }

  async days(query?: Omit<DaysQuery, 'db'>): Promise<Days> {
    const target = this.#target;
    const members = outputOf(target).isEmbedded ? (target.group?.members ?? [target]) : [];
    const clients = members.map(
      ({ url }) => new HttpClient({ ...target, url, timeoutMs: DAYS_TIMEOUT_MS }, this.#deps),
    );
    const ask = (http: HttpClient) => readDays(http, { ...query, db: target.database }).finally(() => http.close());
    return agreedDays(await Promise.all(clients.map(ask)));
  }

  async countReadings(omitsSite?: (site: string) => boolean, span = ALL_TIME): Promise<ReadingCount> {
    const sites = omitsSite && (await this.#otherSites(omitsSite));
    const condition = sites?.map((site) => `"site" = '${site}'`).join(' OR ');
    const where = whereIn(span, condition);
    const days = await this.days();
    if (sites) days.summaries = days.summaries.filter(({ site }) => sites.includes(site));
    const counts = await countReadings(days, (text) => this.query(text), condition, span);
    const [, numbered, points] = (hasPolicies(this.#target) && (await this.#numbers(COUNT_DELETED + where))[0]) || [];
    return points === undefined ? counts : { ...counts, deleted: { points, numbered: numbered ?? 0 } };
  }

  async #otherSites(omitsSite: (site: string) => boolean): Promise<string[]> {
    const from = `"${MEASUREMENTS.reading}", "${MEASUREMENTS.deletion}"`;
    // Without a time condition, InfluxDB 3 lists only the last day's values.
    const found = await this.query(`SHOW TAG VALUES FROM ${from} WITH KEY = "site" WHERE time > 0`);
    const sites = new Set(found.flatMap(({ values }) => values.map(([, site]) => String(site))));
    return ['', ...[...sites].filter((site) => isMeshName(site) && !omitsSite(site))];
  }

  async retentionMs(): Promise<number | undefined> {
    const { database, bucket, org } = this.#target;
    if (bucket !== undefined) {
      const { status, body } = await this.#get('/api/v2/buckets', { name: bucket, ...(org !== undefined && { org }) });
      const rules = tryParseJson(body, bucketsSchema)?.buckets[0]?.retentionRules;
      // InfluxDB 3 lacks this route, and reports its retention as a policy.
      if (status !== 404) return rules && ((rules[0]?.everySeconds ?? 0) * 1_000 || Number.POSITIVE_INFINITY);
    }
    const [{ columns = [], values = [] } = {}] = await this.query(
      `SHOW RETENTION POLICIES ON ${quoteIdentifier(bucket ?? database)}`,
    );
    const policy = values.find((row) => row[columns.indexOf('default')] === true);
    return policy && policyDurationMs(String(policy[columns.indexOf('duration')]));
  }

  close(): void {
    this.#http.close();
  }

  async #numbers(statement: string): Promise<number[][]> {
    const [series] = await this.query(statement);
    return (series?.values ?? []).filter((row): row is number[] => row.every((cell) => typeof cell === 'number'));
  }

  async query(q: string): Promise<Series[]> {
    const { database, bucket = database } = this.#target;
    const answer = await this.#get('/query', { q, db: bucket, epoch: 'ms' });
    checkStatus(this.#url, answer);
    const response = tryParseJson(answer.body, responseSchema);
    const error = response?.error ?? response?.results[0]?.error;
    if (error !== undefined) throw new LatticeError('QUERY_SYNTAX', `${error}.`);
    for (const { level, text } of response?.results[0]?.messages ?? [])
      if (level === 'warning') this.warnings.add(text);
    if (response !== undefined && answer.status === 200) return response.results[0]?.series ?? [];
    const detail = `The response of ${this.#url} (HTTP ${answer.status}) is not in InfluxDB format.`;
    throw new LatticeError('STORE_UNREACHABLE', detail);
  }

  #get(path: string, parameters: Record<string, string>): Promise<Answer> {
    const body = new URLSearchParams(parameters).toString();
    const form = { method: 'POST', path, body, contentType: 'application/x-www-form-urlencoded' } as const;
    return this.#http
      .send(body.length > URL_QUERY_MAX ? form : { method: 'GET', path, parameters })
      .catch((cause: unknown) => {
        throw unreachableAt(this.#url, cause);
      });
  }
}

/** Parses a retention policy's duration, such as 17520h0m0s. 0s is Infinity. */
export function policyDurationMs(text: string): number {
  const parts = [...text.matchAll(/(\d+)([hms])/g)].map(([, n, unit = '']) => Number(n) * (UNIT_MS[unit] ?? 0));
  return parts.reduce((sum, ms) => sum + ms, 0) || Number.POSITIVE_INFINITY;
}

export function whereOf({ site, device, fromMs, toMs }: MetricRange): string {
  return `WHERE "site" = ${quoteLiteral(site)} AND "device" = ${quoteLiteral(device)} AND time >= ${fromMs}ms AND time <= ${toMs}ms`;
}
