import { LatticeError } from '../../core/base/errors/index.ts';
import { bucketStart } from '../../core/base/time/index.ts';
import {
  outputOf,
  Placement,
  partOf,
  type StoreConfig,
  type StoreDeps,
} from '../../core/clients/store-client/index.ts';
import { ALL_TIME, deletedFields, isWholeReading, markOf, matchesPattern } from '../../core/history/index.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS } from '../../core/protocol/index.ts';
import { EmbeddedStoreClient, isBeyondRetention, pointsOf } from '../outputs/index.ts';
import { EditedCopy } from './edited-copy.ts';
import type { Deletion, Edit } from './log.ts';
import { dayOf, moveHistory, type Work } from './move-history.ts';
import { devicesIn, ofDevice, sourceOf, unkeptRanges } from './queries.ts';

const PAGE_POINTS = 5_000;

/** Why an engine cannot apply an edit; undefined if it can. */
export function limitOf(config: StoreConfig, edit: Omit<Deletion, 'id'> | { kind: 'rename' | 'merge' }) {
  const { deletes, noEdits } = outputOf(config);
  if (!deletes) return `Lattice cannot ${edit.kind === 'delete' ? 'delete readings' : 'move history'} in ${noEdits}`;
  const isPartial = deletes === 'readings' && edit.kind === 'delete' && !isWholeReading(edit);
  return isPartial ? 'InfluxDB 1.x deletes only whole readings, by device and time' : undefined;
}

/** One output of the gateways: the store, a member of its group, or a copy. */
export class EditedStore {
  readonly config: StoreConfig;
  readonly client: EmbeddedStoreClient;
  readonly #group: EmbeddedStoreClient;
  readonly #isOwner: (device: string) => boolean;

  constructor(config: StoreConfig, deps: StoreDeps, member?: number) {
    const { name, url = config.url } = config.group?.members[member ?? -1] ?? {};
    const placement = config.group && new Placement(config.group);
    this.config = config;
    // Counting a year of readings may take longer than a write.
    const target = { ...config, url, timeoutMs: Math.max(config.timeoutMs, 60_000) };
    this.client = new EmbeddedStoreClient(target, deps, name);
    this.#group = new EmbeddedStoreClient(target, deps);
    this.#isOwner = (device) => placement?.isOwner(member ?? 0, partOf(MEASUREMENTS.reading, device)) ?? true;
  }

  /** Resolves with whether the store holds writes that another member has missed. Rejects if it is unreachable. */
  async probe(signal: AbortSignal): Promise<boolean> {
    if (!outputOf(this.config).isEmbedded) return this.client.ping(signal).then(() => false);
    return (await this.client.erase({ site: '', fromMs: 0, toMs: 0, atMs: 0 }, signal)).hasHints;
  }

  /** Idempotent. Rejects with the store's errors. */
  async apply(edit: Edit, work: Work): Promise<void> {
    const { client } = this;
    await client.ensureDatabase();
    const { site, signal, onProgress, limitMsOf } = work;
    if (edit.kind !== 'delete') {
      const untilMs = Math.min(edit.untilMs ?? ALL_TIME.toMs, limitMsOf(edit.from));
      return moveHistory(
        { ...edit, untilMs },
        { ...work, store: client, target: this.#isOwner(edit.to) ? client : this.#group },
      );
    }
    const { devices: patterns, ...erasure } = edit;
    const devices = (await devicesIn(client, site)).filter((name) => patterns.some((one) => matchesPattern(one, name)));
    for (const [at, device] of devices.entries()) {
      const toMs = Math.min(edit.toMs, limitMsOf(device));
      if (toMs <= edit.fromMs) continue;
      if (!outputOf(this.config).isEmbedded) await this.#deleteInInflux({ ...edit, toMs }, device, work);
      for (let startMs: number | undefined; outputOf(this.config).isEmbedded;) {
        startMs = (await client.erase({ ...erasure, toMs, site, device, startMs }, signal)).nextMs;
        const reached = startMs === undefined ? '' : `, at ${dayOf(startMs)}`;
        onProgress(`device ${at + 1} of ${devices.length}${reached}`);
        if (startMs === undefined) break;
      }
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.client.close(), this.#group.close()]);
  }

  /**
   * Deletes a device's readings. It first writes a deletion mark (a tombstone point) for each, so that `lattice status` does not report
   * them as lost if the deletion is interrupted.
   */
  async #deleteInInflux(edit: Deletion, device: string, { site, signal, onStaleRollups }: Work): Promise<void> {
    const { client } = this;
    const place = { policy: '', measurement: MEASUREMENTS.reading, fields: [] };
    for (const { fromMs, toMs } of await unkeptRanges(client, ofDevice(site, device), edit)) {
      const readings = `FROM ${sourceOf()} WHERE ${ofDevice(site, device)} AND time >= ${fromMs}ms AND time < ${toMs}ms`;
      let after = '';
      for (;;) {
        const [page] = await client.readExact(`SELECT *::field ${readings}${after} LIMIT ${PAGE_POINTS}`, signal);
        if (page === undefined) break;
        const points = pointsOf(place, { ...page, tags: { device, site } });
        const marks = points.map((point) => markOf(point, edit, deletedFields(point.fields)));
        const refusal = (await client.write(marks, signal)).rejected.find(({ reason }) => !isBeyondRetention(reason));
        if (refusal !== undefined) throw new LatticeError('STORE_REJECTED', refusal.reason);
        after = ` AND time > ${points.at(-1)?.timeNs}`;
      }
      // Skips a short range without readings, since each DELETE is slow. Readings that arrived after the deletion are kept, and can split
      // its time range into many such ranges.
      const isLong = toMs - fromMs >= Math.min(ROLLUP_BUCKET_MS['1h'], edit.toMs - edit.fromMs);
      if (after === '' && !isLong) continue;
      // The rollups at both ends of the range lose only some of their readings, so they must be recomputed.
      await onStaleRollups?.([fromMs, toMs].filter((atMs) => atMs > ALL_TIME.fromMs && atMs < ALL_TIME.toMs));
      if (after !== '' && fromMs > ALL_TIME.fromMs)
        await this.#dropFirstRollups(ofDevice(site, device), fromMs, signal);
      await client.query(`DELETE ${readings}`, signal);
    }
  }

  /**
   * Drops each rollup whose bucket starts before `fromMs` but has no reading before it. Deleting from `fromMs` may empty that bucket, and
   * the rollup job skips empty buckets, so the outdated rollup would otherwise remain.
   */
  async #dropFirstRollups(where: string, fromMs: number, signal: AbortSignal): Promise<void> {
    const source = `FROM ${sourceOf()} WHERE ${where}`;
    for (const bucketMs of Object.values(ROLLUP_BUCKET_MS)) {
      const startMs = bucketStart(fromMs, bucketMs);
      if (startMs === fromMs) continue;
      const bucket = `time >= ${startMs}ms AND time < ${startMs + bucketMs}ms`;
      const [first] = await this.client.query(`SELECT *::field ${source} AND ${bucket} LIMIT 1`, signal);
      if (Number(first?.values[0]?.[0]) >= fromMs)
        await this.client.query(`DELETE ${source} AND time = ${startMs}ms`, signal);
    }
  }
}

/** In the order of the gateway's outputs. */
export function editedStores(
  { store, copies }: { store: StoreConfig; copies: readonly StoreConfig[] },
  deps: StoreDeps,
) {
  const members = store.group?.members.map((_, at) => new EditedStore(store, deps, at)) ?? [
    new EditedStore(store, deps),
  ];
  const open = (copy: StoreConfig) =>
    outputOf(copy).editsItself ? new EditedCopy(copy, deps, store) : new EditedStore(copy, deps);
  return [...members, ...copies.map(open)];
}
