import { isUtf8 } from 'node:buffer';
import { escapeName } from '../../../core/clients/store-client/index.ts';
import {
  canonicalKey,
  type LineSink,
  newLine,
  type ParsedLine,
  parseLineAt,
} from '../../../core/inputs/line-protocol/index.ts';
import { isView, textField } from '../../../core/protocol/index.ts';
import type { BodyRows } from '../body-rows.ts';
import type { Layout } from '../catalogue/index.ts';
import {
  type Catalogue,
  type MeasurementRecord,
  noteWrite,
  type PolicyRecord,
  type SeriesRecord,
} from '../catalogue/index.ts';
import { toEraTime } from '../era.ts';
import type { HeadTable } from '../head/index.ts';
import type { Field, FieldType, FieldValue, WriteOutcome } from '../types.ts';
import { QuickLines } from './quick-line.ts';
import { displacedName, resolveType } from './reading-types.ts';
import { RowLines } from './row-lines.ts';
import type { SeriesAdmission } from './series-admission.ts';

/** Layouts cached per measurement; the cache is cleared when full. */
const LAYOUTS_MAX = 256;

export interface IngestLimits {
  fieldsPerMeasurementMax: number;
  /** Malformed lines reported per request; further ones are skipped without a message. */
  malformedReportedMax: number;
}

export interface IngestContext {
  /**
   * Allows creating a measurement whose name is reserved for a view, such as `lattice_value`. Set for log replay and repair, since a
   * measurement that already has such a name keeps it.
   */
  allowsViewNames?: boolean;
  catalogue: Catalogue;
  policy: PolicyRecord;
  limits: IngestLimits;
  admission: Pick<SeriesAdmission, 'refuse'>;
  /** The timestamp for lines that have none. */
  nowNs: bigint;
  /** The current time for retention, which rejects older points; undefined accepts any age. */
  expiryNs: bigint | undefined;
  /** A measurement whose points are accepted at any age, so that they get rolled up. */
  rolledUp: string | undefined;
  /** Selects lines that count as stored, but are neither kept nor logged. */
  isRedundant?: ((series: SeriesRecord, line: ParsedLine, timeNs: bigint) => boolean) | undefined;
  stampUnitNs: bigint;
  rows?: BodyRows | undefined;
  /** Stop after about 10 ms of work; the caller then passes the rest of the body. */
  isInTurns: boolean;
  /** False for log replay: a logged line was acknowledged, even if it has invalid UTF-8. */
  requiresUtf8: boolean;
  tableOf(measurement: MeasurementRecord, era: number): HeadTable;
}

/** influxd reserves the extremes of int64 as sentinels. */
const STAMP_MIN = -(2n ** 63n) + 2n;
const STAMP_MAX = 2n ** 63n - 2n;
const NS_PER_S = 1_000_000_000n;

export interface IngestResult {
  outcome: WriteOutcome;
  /** [start, end) offset pairs of the lines that stored nothing. */
  refused: number[];
  /** How many dropped points belonged to new series over a limit. */
  quarantined: number;
  /** Bytes of the body consumed. */
  taken: number;
}

/** Work budget per slice, in fast-path lines. A fully parsed line costs PARSED_LINES. */
const TURN_LINES = 100_000;
const PARSED_LINES = 20;

/** Writes one request's lines to the in-memory tables. A rejected line does not affect the others. */
export function ingest(body: Uint8Array, context: IngestContext): IngestResult {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  const { policy, expiryNs, stampUnitNs } = context;
  const oldestNs = policy.durationNs === 0n || expiryNs === undefined ? STAMP_MIN : expiryNs - policy.durationNs;
  const quickContext = {
    policy,
    stampUnitNs: Number(stampUnitNs),
    oldestS: Math.max(0, Number(oldestNs / NS_PER_S)),
    latestS: Number(STAMP_MAX / NS_PER_S),
    tableOf: context.tableOf,
    catalogue: context.catalogue,
    admission: context.admission,
  };
  const quick = context.rows ? new RowLines(bytes, context.rows, quickContext) : new QuickLines(bytes, quickContext);
  const applier = new LineApplier(context, oldestNs, bytes);
  const line = newLine();
  let start = 0;
  let left = context.isInTurns ? TURN_LINES : Number.POSITIVE_INFINITY;
  while (start < bytes.length && left > 0) {
    const next = applier.checksUtf8 || context.isRedundant ? -1 : quick.take(start);
    if (next >= 0) {
      applier.outcome.stored++;
      start = next;
      left--;
    } else {
      start = applier.parse(start, line);
      left -= PARSED_LINES;
    }
  }
  const { outcome, refused, quarantined } = applier;
  outcome.stored += applier.redundant;
  return { outcome, refused, quarantined, taken: Math.min(start, bytes.length) };
}

/** Slow path: stores any parsed line, or rejects it with influxd's error message. */
class LineApplier implements LineSink {
  readonly outcome: WriteOutcome = { stored: 0, malformed: [], dropped: 0 };
  readonly refused: number[] = [];
  quarantined = 0;
  redundant = 0;
  /** Lines are checked individually only if the body has invalid UTF-8. */
  readonly checksUtf8: boolean;
  readonly #context: IngestContext;
  readonly #oldestNs: bigint;
  readonly #bytes: Buffer;

  constructor(context: IngestContext, oldestNs: bigint, bytes: Buffer) {
    this.#context = context;
    this.#oldestNs = oldestNs;
    this.#bytes = bytes;
    this.checksUtf8 = context.requiresUtf8 && !isUtf8(bytes);
  }

  parse(start: number, line: ParsedLine): number {
    const { stored } = this.outcome;
    const next = Math.min(parseLineAt(this.#bytes, start, line, this), this.#bytes.length);
    if (this.outcome.stored > stored) return next;
    if (this.refused.at(-1) === start) this.refused[this.refused.length - 1] = next;
    else this.refused.push(start, next);
    return next;
  }

  malformed(message: string): void {
    if (this.outcome.malformed.length < this.#context.limits.malformedReportedMax) this.outcome.malformed.push(message);
  }

  line(line: ParsedLine): string | undefined {
    const { stampUnitNs, nowNs } = this.#context;
    const timeNs = line.stamp === undefined ? nowNs : line.stamp * stampUnitNs;
    if (timeNs < STAMP_MIN || timeNs > STAMP_MAX) {
      return 'time outside range -9223372036854775806 - 9223372036854775806';
    }
    const key = canonicalKey(line.key);
    if (typeof key === 'string') return key;
    if (timeNs < this.#oldestNs && key.measurement !== this.#context.rolledUp) {
      return this.#drop('points beyond retention policy');
    }
    if (key.hasTime) {
      return this.#drop(`invalid tag key: input tag "time" on measurement "${key.measurement}" is invalid`);
    }
    normalize(line);
    if (line.names.length === 0) return this.#drop(invalidTimeField(key.measurement));
    const { policy, catalogue, admission } = this.#context;
    const measurement = policy.measurements.get(key.measurement);
    if (measurement === undefined && isView(key.measurement) && !this.#context.allowsViewNames)
      return this.#drop(`"${key.measurement}" is a view, and cannot be written`);
    const conflict = this.#conflict(key.measurement, measurement, line);
    if (conflict !== undefined) return this.#drop(conflict);
    const known = measurement?.seriesByKey.get(key.text);
    const refusal = known === undefined ? admission.refuse(catalogue.seriesCountFor(key.measurement)) : undefined;
    if (refusal !== undefined) {
      this.quarantined++;
      return this.#drop(refusal);
    }
    const home = measurement ?? catalogue.addMeasurement(policy, key.measurement);
    const series = known ?? catalogue.addSeries(home, key.text);
    if (this.#context.isRedundant?.(series, line, timeNs)) this.redundant++;
    else this.#store(series, line, timeNs);
    // Adds the series key to the fast path's index, unless it is there: some lines, such as those without a timestamp, always
    // come here.
    const spelling = Buffer.from(`${line.key} `);
    if (policy.keys.find(spelling, 0, -1) < 0) policy.keys.add(spelling, 0, spelling.length - 1, series);
    return undefined;
  }

  #store(series: SeriesRecord, line: ParsedLine, timeNs: bigint): void {
    const { catalogue, tableOf } = this.#context;
    const { measurement } = series;
    const { era, offsetNs } = toEraTime(timeNs);
    const table = tableOf(measurement, era);
    noteWrite(series, era, offsetNs);
    const row = table.append(series.id, offsetNs);
    for (const [at, name] of line.names.entries()) {
      const type = line.types[at] as FieldType;
      let field = measurement.fields.get(name) ?? catalogue.addField(measurement, name, type);
      const resolution = field.type === type ? undefined : resolveType(measurement, field, type, line);
      if (resolution === 'displace')
        catalogue.renameField(measurement, field, displacedName(field, [...measurement.fields.keys(), ...line.names]));
      if (resolution === 'divert') field = measurement.fields.get(textField(name)) as Field;
      else if (resolution === 'displace' || (resolution === 'widen' && type === 'float'))
        field = catalogue.addField(measurement, name, type);
      table.column(field.id, type).set(row, line.values[at] as FieldValue);
    }
    series.layout = layoutOf(measurement, line);
    this.outcome.stored++;
  }

  #conflict(name: string, measurement: MeasurementRecord | undefined, line: ParsedLine): string | undefined {
    let added = 0;
    for (const [at, fieldName] of line.names.entries()) {
      const field = measurement?.fields.get(fieldName);
      if (measurement === undefined || field === undefined) added++;
      else if (field.type !== line.types[at] && !resolveType(measurement, field, line.types[at] as FieldType, line)) {
        return `field type conflict: input field "${fieldName}" on measurement "${name}" is type ${line.types[at]}, already exists as type ${field.type}`;
      }
    }
    const { fieldsPerMeasurementMax } = this.#context.limits;
    if (added === 0 || (measurement?.fields.size ?? 0) + added <= fieldsPerMeasurementMax) return undefined;
    return `max-fields-per-measurement limit exceeded: measurement "${name}" (${fieldsPerMeasurementMax})`;
  }

  #drop(reason: string): undefined {
    this.outcome.dropped++;
    this.outcome.dropReason ??= reason;
    return undefined;
  }
}

/** Drops a field named `time`; for a duplicate field the last value wins. */
function normalize(line: ParsedLine): void {
  for (let at = line.names.length - 1; at >= 0; at--) {
    const name = line.names[at] as string;
    if (name !== 'time' && line.names.indexOf(name, at + 1) < 0) continue;
    line.names.splice(at, 1);
    line.types.splice(at, 1);
    line.values.splice(at, 1);
  }
}

function invalidTimeField(measurement: string): string {
  return `invalid field name: input field "time" on measurement "${measurement}" is invalid`;
}

/** The cached field layout of a line, shared by lines with the same fields in the same order. All its fields must exist. */
function layoutOf(measurement: MeasurementRecord, line: ParsedLine): Layout {
  const { layouts, fields } = measurement;
  const signature = JSON.stringify(line.names);
  let layout = layouts.get(signature);
  if (layout === undefined) {
    if (layouts.size >= LAYOUTS_MAX) layouts.clear();
    layout = {
      names: line.names.map((name) => Buffer.from(`${escapeName(name)}=`)),
      types: line.names.map((name) => fields.get(name)?.type as FieldType),
      places: line.names.map((name) => fields.get(name)?.id as number),
    };
    layouts.set(signature, layout);
  }
  return layout;
}
