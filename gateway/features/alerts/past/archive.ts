import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import { messageOf } from '../../../../core/base/errors/index.ts';
import { minus, type Span } from '../../../../core/base/time/index.ts';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { hasPolicies, quoteLiteral } from '../../../../core/clients/store-client/index.ts';
import type { TimeRange } from '../../../../core/history/index.ts';
import { ALERT_HISTORY_MAX, MEASUREMENTS, type Point } from '../../../../core/protocol/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import { asFencedStore, influxRollupStore, isBeyondRetention, type QuerySeries } from '../../../outputs/index.ts';
import type { Needs } from '../../../wiring/index.ts';
import { put } from '../../notifications/index.ts';
import { type Archived, completeSinceMs, isRecorded } from '../state/device-log.ts';
import type { Mirror } from '../state/mirror.ts';
import { ARCHIVE_KEY } from '../state/records.ts';

const PAGE_ROWS = 5_000;

type Host = Needs<'store'>;

/** How far the history has been archived. */
export const archivedOf = ({ records }: Mirror): { sequence: number; atMs: number } =>
  tryParseJson(records.get(ARCHIVE_KEY)?.value ?? 'null') ?? { sequence: 0, atMs: 0 };
export const isArchiveDue = (mirror: Mirror): boolean =>
  mirror.head.sequence - archivedOf(mirror).sequence >= ALERT_HISTORY_MAX / 2;

/** Counts the events that await archiving, and those dropped unarchived. Undefined while the archive keeps up and has lost nothing. */
export function backlogOf(mirror: Mirror) {
  const { sequence, unarchived: dropped = 0 } = mirror.head;
  const queued = Math.min(mirror.events.size, sequence - archivedOf(mirror).sequence);
  return queued > ALERT_HISTORY_MAX || dropped > 0 ? { queued, dropped } : undefined;
}

/**
 * Archives alert events in the time-series database, under the retention policy of the hourly aggregates if there is one. It also writes
 * marker points, each of which records that the archive has every event from its `completeSinceMs` field to its timestamp.
 */
export class EventArchive {
  readonly #site: Host;

  constructor(site: Host) {
    this.#site = site;
  }

  /** Stores the new events. Resolves with the write that lets the KV store drop them. Idempotent. */
  async save(mirror: Mirror, nowMs: number, signal: AbortSignal): Promise<Operation> {
    const [done, sinceMs, { sequence }] = [archivedOf(mirror), Math.floor(completeSinceMs(mirror)), mirror.head];
    const events = [...mirror.events.values()].filter((event) => event.sequence > done.sequence && isRecorded(event));
    const write = async (some: Archived[]): Promise<boolean> => {
      const points = some.map((one) =>
        this.#point({ event: JSON.stringify(one) }, one.notification.atMs, one.sequence),
      );
      const { rejected } = await this.#write(points, signal);
      const refused = rejected.filter(({ reason }) => !isBeyondRetention(reason));
      // Throws in order to retry: a store that refuses every point, as at its series limit, may accept them later.
      if (refused[0] && refused.length === points.length) throw new Error(refused[0].reason);
      return refused.length === 0;
    };
    // Rebuilds the events that left the KV store unarchived from their points in the TSDB's `alert` measurement, before those points
    // expire with the raw readings.
    const [lost, table] = [{ fromMs: done.atMs, toMs: sinceMs + 1 }, `"${MEASUREMENTS.alert}"`];
    let count = 0;
    for await (const rows of this.#pages('"rule", "device", "state", "active"', [table], lost, signal)) {
      const copies = (rows as [number, string, string, string][]).map(([atMs, rule, device, state]) => {
        const notification = { rule, state, devices: device === 'site' ? [] : [device], count: 1, atMs, sinceMs: atMs };
        return { sequence: 999_999 - (count++ % PAGE_ROWS), notification, copiedMs: nowMs };
      });
      await write(copies);
    }
    const { RECORDS } = await import('../../../../core/hub/records.ts');
    const valid = events.flatMap((event) => RECORDS.event.safeParse(event).data ?? []);
    if ((await write(valid)) && valid.length === events.length)
      await this.#write([this.#point({ completeSinceMs: Math.max(sinceMs, done.atMs) }, nowMs, 0)], signal);
    return put(ARCHIVE_KEY, { sequence, atMs: nowMs });
  }

  /** Reads the events in a range that `pick` selects, and the periods in which no event is missing. Rejects with the store's error. */
  async read(range: TimeRange, nowMs: number, pick: (page: Archived[]) => Archived[]) {
    const [events, complete, { store, retention }] = [[] as Archived[], [] as Span[], this.#site.config];
    const tables = (hasPolicies(store) ? ['', '"1h".'] : ['']).map((policy) => `${policy}"${MEASUREMENTS.alertLog}"`);
    for await (const rows of this.#pages('"completeSinceMs"', tables, { fromMs: 0, toMs: nowMs + 1 }))
      complete.push(...rows.map(([toMs, fromMs]): Span => [Number(fromMs), Number(toMs)]));
    for await (const rows of this.#pages('"event"', tables, range))
      events.push(...pick(rows.map(([, json]) => JSON.parse(String(json)))));
    return { events, complete: minus(complete, [[0, nowMs - (retention.hoursDays ?? Infinity) * DAY_MS]]) };
  }

  async #write(points: Point[], signal: AbortSignal) {
    const { config, store, clock } = this.#site;
    const influx = influxRollupStore(config.store, { clock });
    const client = config.jobs.rollups === 'off' ? undefined : (influx ?? asFencedStore(store));
    const written = client?.writeFenced(undefined, points, { policy: '1h', signal }) ?? store.write(points, signal);
    return written.finally(() => influx?.close());
  }

  #point(fields: Point['fields'], atMs: number, sequence: number): Point {
    const timeNs = BigInt(Math.floor(atMs)) * 1_000_000n + BigInt(sequence % 1_000_000);
    return { measurement: MEASUREMENTS.alertLog, tags: { site: this.#site.config.site }, fields, timeNs };
  }

  async *#pages(columns: string, tables: string[], { fromMs, toMs }: TimeRange, signal?: AbortSignal) {
    const where = `"site" = ${quoteLiteral(this.#site.config.site)} AND time >= ${fromMs}000000 AND time < ${toMs}000000`;
    const orNone = (error: unknown): QuerySeries[] | Promise<never> =>
      /retention policy not found/.test(messageOf(error)) ? [] : Promise.reject(error);
    for (const table of fromMs < toMs ? tables : [])
      for (let [offset, length] = [0, PAGE_ROWS]; length === PAGE_ROWS; offset += length) {
        const statement = `SELECT ${columns} FROM ${table} WHERE ${where} LIMIT ${PAGE_ROWS} OFFSET ${offset}`;
        const rows = (await this.#site.store.query(statement, signal).catch(orNone))[0]?.values ?? [];
        length = rows.length;
        if (length > 0) yield rows;
      }
  }
}
