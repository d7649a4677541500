import type { Span } from '../../core/base/time/index.ts';
import { type FencingToken, MEASUREMENTS, ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import {
  Catalogue,
  type DatabaseRecord,
  type MeasurementRecord,
  type PolicyRecord,
  type SeriesRecord,
} from './catalogue/index.ts';
import { toEraTime, toTimeNs } from './era.ts';
import { countIdleSeries } from './expired-series.ts';
import { hasRollups, horizonMs, isMinutes, noteExpired, readingsBehind } from './horizon.ts';
import {
  type IngestContext,
  type IngestLimits,
  type IngestResult,
  ingest,
  SeriesAdmission,
  type SeriesLimits,
} from './ingest/index.ts';
import type { Change } from './journal/record.ts';
import { applyMove } from './move.ts';
import { Points } from './points.ts';
import { ALL_TIME } from './rollup-backlog.ts';
import { watchAll } from './rollup-watch.ts';
import { type IsRedundant, type PointRange, rollupsToDelete } from './rollups/index.ts';
import type { WriteRequest } from './types.ts';

export const DEFAULT_POLICY = 'autogen';

const NS_PER_MS = 1_000_000n;
const ALL_NS = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n };
/** A series is idle after a day without a point. Idle series are counted hourly, once `fromShare` of the series limit is in use. */
const IDLE = { afterMs: 86_400_000, recountMs: 3_600_000, fromShare: 0.75 };

type ExpiryTime = (policy: PolicyRecord) => bigint;

/**
 * The store as a deterministic state machine: the same requests in the same order give the same catalogue and points, whether
 * they come from clients or from log replay.
 */
export class StoreState {
  readonly catalogue = new Catalogue();
  readonly points: Points;
  readonly fences = new Map<string, number>();
  readonly #admission: SeriesAdmission;
  readonly #limits: IngestLimits & SeriesLimits;
  #idleCountedMs = Number.NEGATIVE_INFINITY;
  /** No limits, for data that the store already accepted once. */
  readonly #unbounded: Pick<IngestContext, 'limits' | 'admission' | 'allowsViewNames'>;

  constructor(limits: IngestLimits & SeriesLimits & { cacheBytesMax: number }) {
    this.points = new Points(limits.cacheBytesMax);
    this.#admission = new SeriesAdmission(limits);
    this.#limits = limits;
    this.#unbounded = {
      limits: { ...limits, fieldsPerMeasurementMax: Number.POSITIVE_INFINITY },
      allowsViewNames: true,
      admission: { refuse: () => undefined },
    };
  }

  /** Applies a write request. It may consume only part of a long body; the result's `taken` says how many bytes. */
  write(request: WriteRequest, nowMs: number, expiryNs: ExpiryTime, isRedundant?: IsRedundant): IngestResult {
    const fencedBy = request.fence && this.#admit(request.fence);
    if (fencedBy !== undefined) return nothingOf(request, fencedBy);
    this.#admission.at(nowMs);
    this.#countIdle(nowMs);
    const bounds = request.isOld
      ? this.#unbounded
      : { limits: this.#limits, admission: this.#admission, allowsViewNames: request.fence !== undefined };
    return this.#ingest(request, nowMs, { ...bounds, expiryNs, isRedundant, isInTurns: true, requiresUtf8: true });
  }

  /** Applies a logged request. It was acknowledged, so the current limits do not apply. */
  replay(request: WriteRequest, nowMs: number): void {
    if (request.fence !== undefined) this.#admit(request.fence);
    if (request.body.byteLength > 0) this.#makeHome(request);
    this.#ingest(request, nowMs, { ...this.#unbounded, expiryNs: undefined, isInTurns: false, requiresUtf8: false });
  }

  /**
   * Exempts idle series, such as those of passing Bluetooth devices, from the series limit, so that they do not lock out new devices.
   * They still take memory, so at most `seriesMax` are exempt.
   */
  #countIdle(nowMs: number): void {
    const { seriesMax } = this.#limits;
    if (this.catalogue.seriesCount < IDLE.fromShare * seriesMax) this.catalogue.idleSeries = 0;
    else if (Math.abs(nowMs - this.#idleCountedMs) >= IDLE.recountMs) {
      this.#idleCountedMs = nowMs;
      this.catalogue.idleSeries = Math.min(seriesMax, countIdleSeries(this, nowMs - IDLE.afterMs));
    }
  }

  /** Recreates the write's database and policy, in case the log record that created them is damaged. */
  #makeHome({ database, policy }: WriteRequest): void {
    this.change({ type: 'createDatabase', name: database });
    if (policy !== undefined) this.change({ type: 'createPolicy', database, name: policy });
  }

  #ingest(
    request: WriteRequest,
    nowMs: number,
    how: Pick<IngestContext, 'limits' | 'admission' | 'isRedundant' | 'isInTurns' | 'requiresUtf8'> & {
      expiryNs: ExpiryTime | undefined;
    },
  ): IngestResult {
    const database = this.catalogue.databases.get(request.database);
    const policy = database === undefined ? undefined : findPolicy(database, request.policy);
    // The database or policy was dropped after the request arrived, so its points are dropped too.
    if (policy === undefined) return nothingOf(request);
    policy.database.watches.history?.begin(nowMs);
    return ingest(request.body, {
      catalogue: this.catalogue,
      policy,
      ...how,
      expiryNs: how.expiryNs?.(policy),
      rolledUp: policy.isDefault && hasRollups(policy.database) ? MEASUREMENTS.reading : undefined,
      nowNs: BigInt(Math.round(nowMs)) * NS_PER_MS,
      stampUnitNs: request.stampUnitNs,
      rows: request.rows,
      tableOf: (measurement, era) => this.points.tableOf(measurement, era),
    });
  }

  /** Idempotent: a repeated change, or one whose target is gone, has no effect. */
  change(change: Change): void {
    const { catalogue } = this;
    if (change.type === 'createDatabase') {
      if (catalogue.databases.has(change.name)) return;
      catalogue.addPolicy(catalogue.addDatabase(change.name), DEFAULT_POLICY, 0n, true);
      return;
    }
    const database = catalogue.databases.get(change.type === 'dropDatabase' ? change.name : change.database);
    database?.watches.noteChange(change);
    if (database === undefined || change.type === 'watched') return;
    if (change.type === 'moveHours') {
      this.freeze();
      applyMove(this, database, change, {
        remove: this.#deleteRange.bind(this),
        dropEmpty: this.#dropEmpty.bind(this),
      });
      return;
    }
    this.#invalidateRollups(database, change);
    const retentionBefore = retentionOf(database);
    const policiesBefore = rollupPolicies(database);
    const { history } = database.watches;
    const raw = history && change.type.endsWith('Policy') ? findPolicy(database, undefined) : undefined;
    const keptFromMs = raw?.durationNs ? horizonMs(raw, Number.POSITIVE_INFINITY) : undefined;
    if (keptFromMs !== undefined) history?.noteCutoff(keptFromMs);
    switch (change.type) {
      case 'rolledUp':
        database.backlog.restore(change.backlog);
        watchAll(database);
        break;
      case 'dropDatabase':
        for (const policy of database.policies.values()) this.#dropHead(policy);
        catalogue.removeDatabase(database);
        break;
      case 'createPolicy':
      case 'alterPolicy':
        this.#putPolicy(database, change);
        break;
      case 'dropPolicy': {
        const policy = database.policies.get(change.name);
        if (policy === undefined) break;
        this.#dropHead(policy);
        catalogue.removePolicy(policy);
        break;
      }
      case 'dropMeasurement':
        for (const measurement of measurementsOf(database, change.name)) this.#dropMeasurement(measurement);
        break;
      case 'dropSeries':
        this.#deleteRollups(database, change.measurement, { keys: change.keys, ...ALL_NS });
        for (const measurement of measurementsOf(database, change.measurement)) {
          this.#dropSeries(measurement, change.keys);
        }
        break;
      case 'dropExpired': {
        const measurement = database.policies.get(change.policy)?.measurements.get(change.measurement);
        if (measurement !== undefined) this.#dropSeries(measurement, change.keys);
        break;
      }
      case 'deleteRange': {
        const range = { keys: change.keys, fromNs: BigInt(change.fromNs), toNs: BigInt(change.toNs) };
        // Freezes first, so that no flush holds one of the tombstones without the rewritten points.
        if (change.rewrite !== undefined && this.points.active.tables.size > 0) this.freeze();
        this.#deleteRollups(database, change.measurement, range);
        // Delete from the minute rollups first, since an empty series of them is dropped if its raw series is gone. The rollup series must
        // survive until `change.rewrite` has been replayed, which may restore some of the readings.
        const all = measurementsOf(database, change.measurement);
        for (const measurement of new Set([...all.filter(isMinutes), ...all])) this.#deleteRange(measurement, range);
        for (const { policy, lines } of change.rewrite ?? []) {
          this.replay({ database: database.name, policy, body: Buffer.from(lines), stampUnitNs: 1n }, 0);
        }
        for (const minutes of measurementsOf(database, change.measurement).filter(isMinutes))
          this.#dropEmpty(minutes, change.keys);
        break;
      }
    }
    if (raw && raw !== findPolicy(database, undefined)) history?.noteRemoval(undefined, ALL_TIME);
    if (retentionOf(database) !== retentionBefore) database.watches.invalidate();
    if (rollupPolicies(database) === policiesBefore) return;
    database.backlog.add([ALL_TIME]);
    database.backlog.unwritten = [];
  }

  /** Deletes the rollups that include the deleted points, and queues their buckets for recomputation. */
  #deleteRollups(database: DatabaseRecord, name: string, range: PointRange): void {
    if (name !== MEASUREMENTS.reading || !hasRollups(database)) return;
    const chain = [undefined, ...ROLLUP_LEVELS].map((policy) => findPolicy(database, policy)?.measurements.get(name));
    const found = ROLLUP_LEVELS.map((level, at) => {
      const sources = chain.slice(0, at + 1).filter((source) => source !== undefined);
      return rollupsToDelete(this.points, sources, level, range);
    });
    for (const [at, rollups] of found.entries()) {
      const home = chain[at + 1];
      if (rollups === undefined || home === undefined) continue;
      this.#deleteRange(home, rollups);
      home.rollup?.invalidate(rollups.recompute);
      database.backlog.add([rollups.recompute]);
    }
    // Also recomputes the rollup buckets at the end of the deleted range, which the delete removes whole.
    const endMs = Number(range.toNs / NS_PER_MS);
    database.backlog.add([[endMs - 1, endMs + 1]]);
  }

  /** Marks rollups as unverified after a deletion, a retention change or a new default policy. */
  #invalidateRollups(database: DatabaseRecord, change: Change): void {
    if (change.type === 'createDatabase' || change.type === 'dropExpired' || change.type === 'rolledUp') return;
    if (change.type === 'createPolicy' && change.isDefault !== true && change.durationNs === undefined) return;
    // Rollups are deleted with their readings. Dropping a series or measurement thus leaves no rollup to verify again, and deleting a range
    // (below) leaves only the buckets at its two ends.
    if (change.type === 'dropSeries' || change.type === 'dropMeasurement') return;
    const name = 'measurement' in change ? change.measurement : undefined;
    let spans = [ALL_TIME];
    if (change.type === 'deleteRange')
      spans = [change.fromNs, change.toNs]
        .map((ns) => Number(BigInt(ns) / NS_PER_MS))
        .map((ms): Span => [ms - 1, ms + 1]);
    else if (change.type === 'alterPolicy' || change.type === 'createPolicy') {
      const policy = database.policies.get(change.name);
      database.backlog.edits++;
      const expired = policy === undefined ? [] : [noteExpired(policy)];
      if (!change.isDefault || policy?.isDefault) spans = expired;
    }
    for (const { measurements } of database.policies.values()) {
      for (const measurement of measurements.values()) {
        if (name === undefined || name === measurement.name)
          for (const span of spans) measurement.rollup?.invalidate(span);
      }
    }
  }

  /** Closes the active batch of in-memory points, so that it can be flushed to chunk files. */
  freeze(): void {
    const generation = this.catalogue.newId();
    this.points.freeze(generation, this.catalogue.takeChanges());
  }

  /** Records the fencing token, or returns the highest one seen if this one is stale. */
  #admit({ scope, token }: FencingToken): number | undefined {
    const highest = this.fences.get(scope) ?? -1;
    if (token < highest) return highest;
    if (token > highest) {
      this.fences.set(scope, token);
      this.catalogue.note(['putFence', scope, token]);
    }
    return undefined;
  }

  #putPolicy(database: DatabaseRecord, change: Extract<Change, { type: 'createPolicy' | 'alterPolicy' }>): void {
    const known = database.policies.get(change.name);
    const durationNs = change.durationNs === undefined ? undefined : BigInt(change.durationNs);
    if (known === undefined) {
      if (change.type === 'createPolicy') {
        this.catalogue.addPolicy(database, change.name, durationNs ?? 0n, change.isDefault ?? false);
      }
      return;
    }
    if (durationNs !== undefined) this.catalogue.setPolicyDuration(known, durationNs);
    if (change.isDefault === true) this.catalogue.setDefaultPolicy(known);
  }

  #dropHead(policy: PolicyRecord): void {
    for (const measurement of policy.measurements.values()) this.points.dropHead(measurement);
  }

  #dropMeasurement(measurement: MeasurementRecord): void {
    this.points.dropHead(measurement);
    this.catalogue.removeMeasurement(measurement);
  }

  /**
   * Removes the last tombstone if a new one continues it, and returns where the new one must start. A deletion in many steps thus
   * leaves one tombstone, by which reads skip whole chunks.
   */
  #absorbLast(measurement: MeasurementRecord, series: number[], { fromNs, toNs }: Omit<PointRange, 'keys'>): bigint {
    const last = measurement.deletions.at(-1);
    if (last === undefined || [...last.series].join() !== series.join()) return fromNs;
    const [firstNs, lastNs] = [toTimeNs(last.from.era, last.from.offsetNs), toTimeNs(last.to.era, last.to.offsetNs)];
    const range = { fromNs: firstNs, toNs: fromNs - 1n, isDescending: true, oldest: undefined };
    const hasPoints = (id: number): boolean => this.points.runs(measurement, id, range).next().done !== true;
    if (firstNs > fromNs || lastNs > toNs || series.some(hasPoints) || this.points.lacksFiles) return fromNs;
    measurement.deletions = measurement.deletions.slice(0, -1);
    this.catalogue.note(['dropDeletion', last.id]);
    return firstNs;
  }

  /** Adds a tombstone that deletes the existing points in the range, but not those written later. */
  #deleteRange(measurement: MeasurementRecord, { keys, fromNs, toNs }: PointRange): void {
    const found = keys.flatMap((key) => measurement.seriesByKey.get(key) ?? []);
    if (found.length === 0) return;
    for (const one of found) one.version++;
    const series = found.map(({ id }) => id);
    if (this.points.active.tables.has(measurement)) this.freeze();
    fromNs = this.#absorbLast(measurement, series, { fromNs, toNs });
    const id = this.catalogue.newId();
    measurement.deletions = [
      ...measurement.deletions,
      {
        id,
        measurement: measurement.id,
        series: new Set(series),
        from: toEraTime(fromNs),
        to: toEraTime(toNs),
        generation: id,
      },
    ];
    this.catalogue.note(['addDeletion', id, measurement.id, JSON.stringify(series), fromNs, toNs, id]);
    this.#dropEmpty(measurement, keys);
  }

  #dropEmpty(measurement: MeasurementRecord, keys: readonly string[]): void {
    const readings = readingsBehind(measurement)?.seriesByKey;
    this.#dropSeries(measurement, keys, ({ id, key }) => !readings?.has(key) && this.points.isEmpty(measurement, id));
  }

  #dropSeries(
    measurement: MeasurementRecord,
    keys: readonly string[],
    isGone: (series: SeriesRecord) => boolean = () => true,
  ): void {
    for (const key of keys) {
      const series = measurement.seriesByKey.get(key);
      if (series !== undefined && isGone(series)) this.catalogue.removeSeries(series);
    }
    if (measurement.seriesByKey.size === 0) this.#dropMeasurement(measurement);
  }
}

export function findPolicy(database: DatabaseRecord, name: string | undefined): PolicyRecord | undefined {
  if (name !== undefined) return database.policies.get(name);
  for (const policy of database.policies.values()) if (policy.isDefault) return policy;
  return undefined;
}

/** A key that changes when readings or rollups move to another policy. */
function rollupPolicies(database: DatabaseRecord): string {
  return [undefined, ...ROLLUP_LEVELS].map((name) => findPolicy(database, name)?.id).join();
}

function retentionOf(database: DatabaseRecord): string {
  return [
    rollupPolicies(database),
    [undefined, ...ROLLUP_LEVELS].map((name) => findPolicy(database, name)?.durationNs),
  ].join();
}

function measurementsOf(database: DatabaseRecord, name: string): MeasurementRecord[] {
  return [...database.policies.values()].flatMap((policy) => policy.measurements.get(name) ?? []);
}

function nothingOf({ body }: WriteRequest, fencedBy?: number): IngestResult {
  const outcome = { stored: 0, malformed: [], dropped: 0 };
  return {
    outcome: fencedBy === undefined ? outcome : { ...outcome, fencedBy },
    refused: [0, body.byteLength],
    quarantined: 0,
    taken: body.byteLength,
  };
}
