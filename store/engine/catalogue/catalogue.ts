import { isDerived, MEASUREMENTS, ROLLUP_BUCKET_MS, type RollupLevel } from '../../../core/protocol/index.ts';
import { toEraTime } from '../era.ts';
import { ALL_TIME, RollupBacklog } from '../rollup-backlog.ts';
import { RollupState } from '../rollup-state.ts';
import type { Field, FieldType, Series } from '../types.ts';
import type { CatalogueChange, StoredCatalogue } from './database-file.ts';
import { KeyIndex } from './key-index.ts';
import { type DatabaseRecord, type MeasurementRecord, type PolicyRecord, SeriesRecord } from './records.ts';
import { SeriesList } from './series-list.ts';
import { Watches } from './watches.ts';

/**
 * The in-memory schema: databases, policies, measurements, fields and series. Changes reach the catalogue file with the next
 * flush to chunk files; until then the write-ahead log can rebuild them.
 */
export class Catalogue {
  readonly databases = new Map<string, DatabaseRecord>();
  readonly #seriesCounts = { marks: 0, derived: 0, other: 0 };
  /** The series of devices that have stopped reporting, which the series limit leaves out. */
  idleSeries = 0;
  #nextId = 1;
  #changes: CatalogueChange[] = [];

  get seriesCount(): number {
    return Object.values(this.#seriesCounts).reduce((sum, count) => sum + count);
  }

  get seriesInFullestQuota(): number {
    return Math.max(this.#seriesCounts.marks, this.#seriesCounts.derived, this.seriesCountFor(MEASUREMENTS.reading));
  }

  /** The count to which the series limit applies. */
  seriesCountFor(measurement: string): number {
    const quota = quotaOf(measurement);
    return this.#seriesCounts[quota] - (quota === 'other' ? this.idleSeries : 0);
  }

  #countSeries(measurement: string, added: number): void {
    this.#seriesCounts[quotaOf(measurement)] += added;
  }

  /** Unique across the store's databases, policies, measurements, files and deletions. */
  newId(): number {
    return this.#nextId++;
  }

  note(change: CatalogueChange): void {
    this.#changes.push(change);
  }

  takeChanges(): CatalogueChange[] {
    this.#noteRollups();
    const changes = this.#changes;
    this.#changes = [];
    if (changes.length > 0) changes.push(['putState', 'next_id', this.#nextId]);
    return changes;
  }

  load(stored: StoredCatalogue): void {
    const noted = stored.state.find(({ name }) => name === 'next_id')?.value ?? 1;
    // Never reuse an id that is in use, even if the stored counter is behind.
    this.#nextId = stored.files.reduce((next, { id, generation }) => Math.max(next, id + 1, generation + 1), noted);
    const databases = new Map<number, DatabaseRecord>();
    for (const { id, name } of stored.databases) databases.set(id, this.#putDatabase(id, name));
    const policies = new Map<number, PolicyRecord>();
    for (const { id, databaseId, name, durationNs, isDefault } of stored.policies) {
      const database = databases.get(databaseId);
      if (database === undefined) continue;
      policies.set(id, putPolicy(database, { id, name, durationNs: BigInt(durationNs), isDefault: isDefault === 1 }));
    }
    const measurements = new Map<number, MeasurementRecord>();
    for (const { id, policyId, name, nextSeries } of stored.measurements) {
      const policy = policies.get(policyId);
      if (policy !== undefined) measurements.set(id, putMeasurement(policy, id, name, nextSeries));
    }
    for (const { measurementId, name, type } of stored.fields) {
      const home = measurements.get(measurementId);
      home?.fields.set(name, { id: home.fields.size, name, type });
    }
    for (const { measurementId, id, key } of stored.series) {
      const home = measurements.get(measurementId);
      if (home !== undefined) this.#putSeries(home, id, key);
    }
    for (const { id, measurementId, series, fromNs, toNs, generation } of stored.deletions) {
      measurements.get(measurementId)?.deletions.push({
        id,
        measurement: measurementId,
        series: new Set(JSON.parse(series) as number[]),
        from: toEraTime(BigInt(fromNs)),
        to: toEraTime(BigInt(toNs)),
        generation,
      });
    }
    for (const { measurementId, verified, pending } of stored.rollups) {
      // If `measurementId` is a database's id, the row's columns are reused: `pending` holds that database's rollup backlog, and `verified`
      // its watches, which track the time ranges in which a meter's readings have changed.
      const database = databases.get(measurementId);
      database?.backlog.restore(JSON.parse(pending));
      if (database) for (const watch of JSON.parse(verified)) database.watches.load(watch);
      const home = measurements.get(measurementId);
      if (home?.rollup === undefined) continue;
      home.rollup = new RollupState(home.rollup.bucketMs, {
        verified: JSON.parse(verified),
        pending: JSON.parse(pending),
      });
    }
  }

  addDatabase(name: string): DatabaseRecord {
    const record = this.#putDatabase(this.newId(), name);
    this.note(['addDatabase', record.id, name]);
    return record;
  }

  removeDatabase(record: DatabaseRecord): void {
    for (const policy of record.policies.values()) this.removePolicy(policy);
    this.note(['dropDatabase', record.id]);
    this.note(['dropRollup', record.id]);
    this.databases.delete(record.name);
  }

  addPolicy(database: DatabaseRecord, name: string, durationNs: bigint, isDefault: boolean): PolicyRecord {
    const record = putPolicy(database, { id: this.newId(), name, durationNs, isDefault: false });
    if (isDefault) this.setDefaultPolicy(record);
    else this.#notePolicy(record);
    return record;
  }

  setPolicyDuration(policy: PolicyRecord, durationNs: bigint): void {
    policy.durationNs = durationNs;
    this.#notePolicy(policy);
  }

  setDefaultPolicy(policy: PolicyRecord): void {
    for (const other of policy.database.policies.values()) {
      other.isDefault = other === policy;
      this.#notePolicy(other);
    }
  }

  removePolicy(policy: PolicyRecord): void {
    for (const measurement of policy.measurements.values()) this.removeMeasurement(measurement);
    this.note(['dropPolicy', policy.id]);
    policy.database.policies.delete(policy.name);
  }

  addMeasurement(policy: PolicyRecord, name: string): MeasurementRecord {
    const record = putMeasurement(policy, this.newId(), name, 0);
    this.#noteMeasurement(record);
    return record;
  }

  removeMeasurement(measurement: MeasurementRecord): void {
    const { id, policy, name } = measurement;
    this.note(['dropMeasurement', id]);
    this.note(['dropFields', id]);
    this.note(['dropAllSeries', id]);
    for (const deletion of measurement.deletions) this.note(['dropDeletion', deletion.id]);
    if (measurement.rollup !== undefined) this.note(['dropRollup', id]);
    policy.measurements.delete(name);
    policy.keys.clear();
    this.#countSeries(name, -measurement.seriesByKey.size);
  }

  /** Adds a field, or changes the type of one. Only a boolean or an integer can become a float, since all are stored as doubles. */
  addField(measurement: MeasurementRecord, name: string, type: FieldType): Field {
    const known = measurement.fields.get(name);
    if (known !== undefined) measurement.layouts.clear();
    // Booleans have no rollups, so queue the whole history for rollup when a boolean field becomes a float.
    if (known?.type === 'boolean') measurement.policy.database.backlog.add([ALL_TIME]);
    const field: Field = { id: known?.id ?? measurement.fields.size, name, type };
    measurement.fields.set(name, field);
    this.note(['addField', measurement.id, field.id, name, type]);
    return field;
  }

  /** The field keeps its points, which refer to its id. */
  renameField(measurement: MeasurementRecord, field: Field, name: string): void {
    measurement.fields.delete(field.name);
    measurement.fields.set(name, { ...field, name });
    measurement.layouts.clear();
    for (const series of measurement.seriesByKey.values()) series.layout = undefined;
    this.note(['addField', measurement.id, field.id, name, field.type]);
  }

  /** Adds a series. The key must be canonical: tags sorted, and escaped as in line protocol. */
  addSeries(measurement: MeasurementRecord, key: string): SeriesRecord {
    const series = this.#putSeries(measurement, measurement.nextSeries, key);
    // Consecutive new series share one `addSeries` entry. That keeps `#changes` small, as it stays in memory until the next flush and is
    // then copied to a worker thread.
    const last = this.#changes.at(-1);
    if (last?.[0] === 'addSeries' && last[1] === measurement.id && last[2] + last[3].length === series.id)
      last[3].push(key);
    else this.note(['addSeries', measurement.id, series.id, [key]]);
    return series;
  }

  /** The series keeps its points, which refer to its id. `key` must be canonical (see `addSeries`) and not used by another series. */
  renameSeries(series: SeriesRecord, key: string): void {
    this.removeSeries(series);
    this.#putSeries(series.measurement, series.id, key);
    this.note(['addSeries', series.measurement.id, series.id, [key]]);
  }

  removeSeries(series: SeriesRecord): void {
    const { measurement } = series;
    if (!measurement.seriesByKey.delete(series.key)) return;
    measurement.list = undefined;
    this.#countSeries(measurement.name, -1);
    this.note(['dropSeries', measurement.id, series.id]);
    this.#noteMeasurement(measurement);
    measurement.policy.keys.clear();
  }

  #noteRollups(): void {
    for (const { id: databaseId, policies, backlog, watches } of this.databases.values()) {
      const [stored, watched] = [backlog.takeChanged(), JSON.stringify(watches.snapshot())];
      if (stored !== undefined || watched !== watches.stored)
        this.note(['putRollup', databaseId, watched, stored ?? JSON.stringify(backlog.snapshot())]);
      watches.stored = watched;
      for (const { measurements } of policies.values()) {
        for (const { id, rollup } of measurements.values()) {
          const changed = rollup?.takeChanged();
          if (changed === undefined) continue;
          this.note(['putRollup', id, JSON.stringify(changed.verified), JSON.stringify(changed.pending)]);
        }
      }
    }
  }

  #notePolicy({ id, database, name, durationNs, isDefault }: PolicyRecord): void {
    this.note(['putPolicy', id, database.id, name, durationNs, Number(isDefault)]);
  }

  /** Queues the measurement's catalogue row for writing. nextSeries is persisted only when the stored series do not imply it. */
  #noteMeasurement({ id, policy, name, nextSeries }: MeasurementRecord): void {
    this.note(['putMeasurement', id, policy.id, name, nextSeries]);
  }

  #putDatabase(id: number, name: string): DatabaseRecord {
    const record: DatabaseRecord = {
      id,
      name,
      policies: new Map(),
      backlog: new RollupBacklog(),
      watches: new Watches(),
    };
    this.databases.set(name, record);
    return record;
  }

  #putSeries(measurement: MeasurementRecord, id: number, key: string): SeriesRecord {
    const series = new SeriesRecord(measurement, id, key);
    measurement.seriesByKey.set(key, series);
    measurement.list?.log.push(series);
    measurement.nextSeries = Math.max(measurement.nextSeries, id + 1);
    this.#countSeries(measurement.name, 1);
    return series;
  }
}

export function sortedSeries(measurement: MeasurementRecord): readonly Series[] {
  measurement.list ??= new SeriesList(measurement.seriesByKey.values());
  return measurement.list.sorted;
}

function putPolicy(
  database: DatabaseRecord,
  policy: Pick<PolicyRecord, 'id' | 'name' | 'durationNs' | 'isDefault'>,
): PolicyRecord {
  const record: PolicyRecord = { ...policy, database, measurements: new Map(), keys: new KeyIndex() };
  database.policies.set(policy.name, record);
  return record;
}

function putMeasurement(policy: PolicyRecord, id: number, name: string, nextSeries: number): MeasurementRecord {
  const record: MeasurementRecord = {
    id,
    name,
    policy,
    fields: new Map(),
    seriesByKey: new Map(),
    list: undefined,
    nextSeries,
    tables: new Map(),
    table: undefined,
    layouts: new Map(),
    deletions: [],
    rollup: Object.hasOwn(ROLLUP_BUCKET_MS, policy.name)
      ? new RollupState(ROLLUP_BUCKET_MS[policy.name as RollupLevel])
      : undefined,
  };
  policy.measurements.set(name, record);
  return record;
}

/**
 * Which series limit a measurement counts toward. Markers of deleted readings and series computed from readings, such as consumption, each
 * have their own limit, so that they cannot use up the one that new devices need.
 */
function quotaOf(measurement: string): 'marks' | 'derived' | 'other' {
  return measurement === MEASUREMENTS.deletion ? 'marks' : isDerived(measurement) ? 'derived' : 'other';
}
