import { messageOf } from '../../core/base/errors/index.ts';
import { DAY_MS, HOUR_MS, type Span } from '../../core/base/time/index.ts';
import {
  createReader,
  type EngineReader,
  MetricsQlReader,
  quoteIdentifier,
  quoteLiteral,
  type SettledLosses,
  type StoreConfig,
  type StoreDeps,
} from '../../core/clients/store-client/index.ts';
import { msOf } from '../../core/history/index.ts';
import { MEASUREMENTS, type Point } from '../../core/protocol/index.ts';
import { sourceOf } from '../edits/index.ts';
import { EmbeddedStoreClient, pointsOf } from '../outputs/index.ts';

export const PAGE_VALUES = 50_000;
const OFFLINE = { afterMs: 5_000, retryMs: 30_000 };
const OVER_LIMIT = /max-select-|gatherBytesMax|maxSamplesPer/;

export interface Series {
  /** The allowed values of each tag; at least one. */
  tags: { site: string[]; device?: string[] };
  measurement?: string;
  policy?: string | undefined;
}

export function clauseOf({ tags, measurement, policy }: Series, [fromMs, toMs]: Span): string {
  const anyOf = Object.entries(tags).map(([tag, all]) =>
    all.map((one) => `"${tag}" = ${quoteLiteral(one)}`).join(' OR '),
  );
  return `FROM ${sourceOf(policy, measurement)} WHERE (${anyOf.join(') AND (')}) AND time >= ${fromMs}ms AND time < ${toMs}ms`;
}

/** Reads stored points, with all their fields, from any time-series store that supports queries. Methods reject with the store's errors. */
export class Archive {
  readonly victoria: MetricsQlReader | undefined;
  /** A client for each member of a store group. Any member answers queries for the whole group. */
  readonly #members: { client: EmbeddedStoreClient; reader: EngineReader; retryMs?: number }[];
  readonly #clock: StoreDeps['clock'];

  constructor(config: StoreConfig, deps: StoreDeps) {
    this.#clock = deps.clock;
    const all = config.group?.members ?? [config];
    this.#members = all.map(({ url }) => {
      const target = { ...config, url, database: config.bucket ?? config.database, timeoutMs: 60_000 };
      return { client: new EmbeddedStoreClient(target, deps), reader: createReader(target, deps) };
    });
    this.victoria = this.#members.map(({ reader }) => reader).find((reader) => reader instanceof MetricsQlReader);
  }

  /** The start of the store's retention: earlier readings have expired, or will within minutes. */
  async floorMs(nowMs: number): Promise<number> {
    const keptMs = (await this.#any(({ reader }) => reader.retentionMs())) ?? Number.POSITIVE_INFINITY;
    return Math.max(0, Math.ceil(nowMs - keptMs) + 600_000);
  }

  /** The number or sum of the values of each UTC day that has any. A range beyond the store's query limits is split. */
  async days(series: Series, span: Span, call: 'count' | 'sum' = 'count'): Promise<Map<number, number>> {
    if (span[0] >= span[1]) return new Map();
    try {
      return await this.#days(series, span, call);
    } catch (error) {
      if (span[1] - span[0] < HOUR_MS || !OVER_LIMIT.test(messageOf(error))) throw error;
      const middleMs = Math.floor((span[0] + span[1]) / 2);
      const days = await this.days(series, [span[0], middleMs], call);
      for (const [ms, value] of await this.days(series, [middleMs, span[1]], call))
        days.set(ms, (days.get(ms) ?? 0) + value);
      return days;
    }
  }

  async #days(series: Series, span: Span, call: 'count' | 'sum'): Promise<Map<number, number>> {
    if (this.victoria) return this.victoria.totalsByDay(call, this.selector(series), ...span);
    const statement = `SELECT ${call}(*) ${clauseOf(series, span)} GROUP BY time(1d) fill(none)`;
    const rows = (await this.#any(({ client }) => client.query(statement)))[0]?.values ?? [];
    return new Map(rows.map(([ms, ...each]) => [Number(ms), total(each.map(Number))]));
  }

  /**
   * Returns a hash of the sites' readings for each covered UTC day with any, and the time ranges (`spans`) that the hashes cover. Only the
   * embedded store provides hashes; for other stores, both are empty.
   */
  async hashes(sites: string[]): Promise<{ spans: Span[]; byDay: Map<number, number> }> {
    const { spans = [], summaries = [] } = (await this.#members[0]?.reader.days?.({ hash: 'true' })) ?? {};
    const byDay = new Map<number, number>();
    for (const { day, site, hash } of summaries)
      if (sites.includes(site)) byDay.set(day, ((byDay.get(day) ?? 0) + hash) >>> 0);
    return { spans, byDay };
  }

  async count(series: Series, span: Span): Promise<number> {
    return total((await this.days(series, span)).values());
  }

  /** Splits a range into parts of at most a day and PAGE_VALUES, newest first, and skips empty ones. */
  async *pages(series: Series, [fromMs, toMs]: Span): AsyncGenerator<Span> {
    for (const [dayMs, count] of [...(await this.days(series, [fromMs, toMs]))].sort(([a], [b]) => b - a)) {
      const [startMs, endMs] = [Math.max(fromMs, dayMs), Math.min(toMs, dayMs + DAY_MS)];
      const middleMs = Math.floor((startMs + endMs) / 2);
      if (count <= PAGE_VALUES || middleMs === startMs) yield [startMs, endMs];
      else
        for (const half of [
          [middleMs, endMs],
          [startMs, middleMs],
        ])
          yield* this.pages(series, half as Span);
    }
  }

  /** Calls `onDamage` if the store has lost points in the range. */
  async read(series: Series, span: Span, onDamage?: () => void): Promise<Point[]> {
    const { measurement = MEASUREMENTS.reading, policy } = series;
    if (this.victoria) return this.#export(this.victoria, series, span);
    return this.#any(async ({ client }) => {
      const statement = `SELECT *::field ${clauseOf(series, span)} GROUP BY "site", "device"`;
      const found = await client.readExact(statement, undefined, onDamage);
      const [keys] =
        found.length === 0 ? [] : await client.query(`SHOW FIELD KEYS FROM ${sourceOf(policy, measurement)}`);
      const fields = (keys?.values ?? []).map(([name, type]) => ({ name: String(name), type: type as 'float' }));
      return found.flatMap((each) => pointsOf({ policy: '', measurement, fields }, each));
    });
  }

  /** The losses that `read` no longer reports, such as accepted ones, from each member that responds. */
  async settledLosses(): Promise<SettledLosses[]> {
    const nowMs = this.#clock.monotonicMs();
    const all = this.#members.map(async (member, at) => {
      // The first member serves the reads, so it must respond. One that is switched off must not delay every call.
      if (at === 0) return member.client.settledLosses();
      if (nowMs < (member.retryMs ?? 0)) return undefined;
      return member.client.settledLosses(AbortSignal.timeout(OFFLINE.afterMs)).catch((): undefined => {
        member.retryMs = nowMs + OFFLINE.retryMs;
      });
    });
    return (await Promise.all(all)).flatMap((one) => one ?? []);
  }

  /** A site's device names. The list includes deleted devices, which a replica or an extra output may still have. */
  async devices(site: string): Promise<string[]> {
    if (this.victoria) return this.victoria.labelValues('device', MEASUREMENTS.reading, { site });
    const from = `"${MEASUREMENTS.reading}", "${MEASUREMENTS.deletion}"`;
    const statement = `SHOW TAG VALUES FROM ${from} WITH KEY = "device" WHERE "site" = ${quoteLiteral(site)}`;
    const found = await this.#any(({ client }) => client.query(statement));
    return found.flatMap(({ values }) => values.map(([, device]) => String(device)));
  }

  async has(series: Series, span: Span, field: string, value: number): Promise<boolean> {
    if (this.victoria) return (await this.read(series, span)).some(({ fields }) => fields[field] === value);
    const statement = `SELECT ${quoteIdentifier(field)} ${clauseOf(series, span)} AND ${quoteIdentifier(field)} = ${value} ORDER BY time DESC LIMIT 1`;
    return (await this.#any(({ client }) => client.query(statement))).length > 0;
  }

  /** Writes to a retention policy, through any member of a group. */
  writeTo(...write: Parameters<EmbeddedStoreClient['writeTo']>) {
    return this.#any(({ client }) => client.writeTo(...write));
  }

  selector({ tags, measurement = MEASUREMENTS.reading }: Series): string {
    return (this.victoria as MetricsQlReader).selector([`${measurement}_`], tags, '.+');
  }

  async close(): Promise<void> {
    await Promise.all(this.#members.flatMap(({ client, reader }) => [client.close(), reader.close()]));
  }

  async #export(reader: MetricsQlReader, series: Series, [fromMs, toMs]: Span): Promise<Point[]> {
    const { measurement = MEASUREMENTS.reading } = series;
    const points = new Map<string, Point[]>();
    for (const { metric, timestamps, values } of await reader.export(
      this.selector(series),
      Math.max(0, fromMs),
      toMs,
    )) {
      const { __name__: name = '', site = '', device = '' } = metric;
      const field = name.slice(measurement.length + 1);
      for (const [at, value] of values.entries()) {
        if (value === null) continue;
        const timeNs = BigInt(timestamps[at] as number) * 1_000_000n;
        const same = points.getOrInsertComputed(`${site} ${device} ${timeNs}`, () => []);
        // Unless VictoriaMetrics deduplicates, a field can have several values in one millisecond. Each distinct value gets its own point.
        const point = same.find(({ fields }) => (fields[field] ?? value) === value);
        if (point) point.fields[field] = value;
        else
          same.push({
            measurement,
            tags: { site, device },
            fields: { [field]: value },
            timeNs: timeNs + BigInt(same.length),
          });
      }
    }
    return [...points.values()].flat().filter((point) => msOf(point) >= fromMs && msOf(point) < toMs);
  }

  async #any<T>(call: (member: { client: EmbeddedStoreClient; reader: EngineReader }) => Promise<T>): Promise<T> {
    let failure: unknown;
    for (const member of [...this.#members]) {
      try {
        return await call(member);
      } catch (error) {
        failure = error;
        this.#members.push(...this.#members.splice(this.#members.indexOf(member), 1));
      }
    }
    throw failure;
  }
}

const total = (numbers: Iterable<number>): number => [...numbers].reduce((sum, each) => sum + each, 0);
