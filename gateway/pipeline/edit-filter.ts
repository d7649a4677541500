import { isDeepStrictEqual } from 'node:util';
import { applyEdits, covers, keepMarks, type PointEdit } from '../../core/history/index.ts';
import { isProbe, type Point, ReadingPoint, type StampedReading } from '../../core/protocol/index.ts';
import type { TimeSeriesStore, WriteResult } from '../outputs/index.ts';

/**
 * The time of an edit (a deletion, rename or merge) in each clock era, by `eraKey`. An era is the period between two steps of a broker's
 * clock. `atMs` is by that era's clock, which may be wrong; `offsetMs` is the correction that its stored timestamps had at the edit.
 */
export type EraTimes = Record<string, [atMs: number, offsetMs: number]>;
type Edit = PointEdit & { id: string; eras?: EraTimes; names?: [own: string, name: string][] };
type Source = Pick<StampedReading, 'site' | 'device'>;
type Receipt = NonNullable<StampedReading['receipt']>;

/** Applies the edits (deletions, renames and merges) made since a reading arrived, as the gateway writes it. See docs/design/edits.md. */
export class EditFilter {
  readonly log: { readonly edits: readonly Edit[]; readonly unfinished: readonly Edit[] };
  /** Whether the other gateways can make edits of which this one does not learn. */
  readonly isCutOff: () => boolean;
  readonly #site: string;
  #index = indexOf([]);

  constructor(site = '', log: EditFilter['log'] = { edits: [], unfinished: [] }, isCutOff = () => false) {
    this.isCutOff = isCutOff;
    this.#site = site;
    this.log = log;
  }

  get latestId(): string {
    return this.log.edits.at(-1)?.id ?? '';
  }

  /** The id of the edit before the first one that passes the test: '' if there is none before it, undefined if none passes. */
  idBefore(test: (edit: Edit, at: number) => boolean): string | undefined {
    const first = this.log.edits.findIndex(test);
    return first < 0 ? undefined : (this.log.edits[first - 1]?.id ?? '');
  }

  /**
   * Returns a function that takes a receive time by the broker clock of `era`, and gives the id of the last edit before that time, or
   * undefined if no edit came later. Edits dated after `limitMs` are ignored, since their gateway's clock was ahead of this broker's.
   */
  orderIn(era: string, limitMs = Number.POSITIVE_INFINITY): (receivedMs: number) => string | undefined {
    const { edits } = this.log;
    const lastDeletion = edits.findLastIndex(({ kind }) => kind === 'delete');
    // An edit without `eras` has only its gateway's time, which may differ from the broker's. That time is used
    // only for edits after the last deletion, so that a clock error can at worst rename a reading's device, not delete the reading.
    const times = edits
      .map(({ eras, atMs }, at) => (eras === undefined && at > lastDeletion ? atMs : eras?.[era]?.[0]))
      .map((atMs) => (atMs === undefined || atMs > limitMs ? Number.NEGATIVE_INFINITY : atMs));
    const lastMs = latestOf(times);
    return (ms) => (ms > lastMs ? undefined : this.idBefore((_, at) => ms <= (times[at] as number)));
  }

  /**
   * Whether any edit's devices and time range include a reading, under any of its device's names. Fast for a reading newer than all edits.
   */
  concerns(source: Source, tsMs: number): boolean {
    const { edits, endMs } = this.#indexed;
    if (tsMs >= endMs || !this.appliesTo(source)) return false;
    const former = this.formerNames(source.device);
    return edits.some((edit) => concerns(edit, source.device, tsMs) || former.some((name) => covers(edit, name, tsMs)));
  }

  /** The names that a device had before its present one, starting with the name in its MQTT topics. */
  formerNames(device: string): readonly string[] {
    return this.#indexed.former.get(device) ?? [];
  }

  /**
   * Builds the receipt (last edit and device name on arrival) that a reading would have if it arrived just before the deletion at `editMs`.
   */
  receiptBefore(editMs: number, device: string): Receipt | undefined {
    const after = this.idBefore(({ kind, atMs }) => kind === 'delete' && atMs === editMs);
    const [own = device] = this.formerNames(device);
    return after === undefined ? undefined : { after, device: this.namesAfter(after).get(own) ?? own };
  }

  /** Maps the name in each renamed device's MQTT topics to the name that the device had just after the edit with the id `after`. */
  namesAfter(after: string): ReadonlyMap<string, string> {
    const { edits, names } = this.#indexed;
    return names.getOrInsertComputed(
      after,
      () => new Map(edits.flatMap((edit) => (edit.id <= after && edit.names) || [])),
    );
  }

  /** The name of a reading's device on arrival, followed by its name after each later rename or merge. */
  namesOf({ after, device }: Receipt): string[] {
    const names = [device];
    for (const edit of this.log.edits)
      if (edit.id > after && edit.kind !== 'delete' && edit.from === names.at(-1)) names.push(edit.to);
    return names;
  }

  /**
   * Adds a receipt (the last edit and the device's name on arrival) to a buffered reading that has none. Such a reading arrived before
   * every edit that concerns it, or ingestion would have added one. An edit without `eras` is ignored, since no receipts were added for it.
   */
  withReceipt(reading: StampedReading): StampedReading {
    const { device, tsMs } = reading;
    const after = this.idBefore((edit) => edit.eras !== undefined && concerns(edit, device, tsMs)) ?? this.latestId;
    return { ...reading, receipt: reading.receipt ?? { after, device } };
  }

  appliesTo({ site, device }: Source): boolean {
    return site === this.#site && !isProbe(device);
  }

  /**
   * The point to write for a reading, after applying the edits made since it arrived. Give `era` and `offsetMs` to correct its timestamp.
   */
  pointOf(reading: StampedReading, era = '', offsetMs = 0): Point {
    const { receipt, tsMs } = reading;
    const later = receipt && this.appliesTo(reading) ? this.log.edits.filter((edit) => isAfter(edit, receipt)) : [];
    const { device } = (later.length > 0 && receipt) || reading;
    const point = new ReadingPoint({ ...reading, device, tsMs: tsMs + offsetMs });
    return later.length === 0 ? point : applyEdits(point, later, ({ eras }) => tsMs + (eras?.[era]?.[1] ?? 0));
  }

  losesValues(reading: StampedReading, era = ''): boolean {
    return !isDeepStrictEqual(this.pointOf(reading, era).fields, new ReadingPoint(reading).fields);
  }

  /**
   * Writes points from `pointOf`. First writes marker points that make deletions in progress skip them, as `pointOf` has already applied
   * any deletion that concerns them.
   */
  async write(store: Pick<TimeSeriesStore, 'write'>, points: Point[], signal?: AbortSignal): Promise<WriteResult> {
    const { unfinished } = this.log;
    const marks = points.flatMap((point) => keepMarks(point, unfinished));
    if (marks.length > 0) await store.write(marks, signal);
    return points.length === 0 ? { rejected: [] } : store.write(points, signal);
  }

  get #indexed(): ReturnType<typeof indexOf> {
    if (this.#index.edits !== this.log.edits) this.#index = indexOf(this.log.edits);
    return this.#index;
  }
}

const latestOf = (times: number[]): number => times.reduce((a, b) => Math.max(a, b), Number.NEGATIVE_INFINITY);

function isAfter({ id, kind, atMs }: Edit, { after, receivedMs = 0 }: Receipt): boolean {
  return id > after && (kind !== 'delete' || atMs >= receivedMs);
}

function concerns(edit: Edit, device: string, tsMs: number): boolean {
  return edit.kind === 'delete' ? covers(edit, device, tsMs) : edit.from === device && tsMs <= edit.atMs;
}

function indexOf(edits: readonly Edit[]) {
  const endMs = latestOf(edits.map((edit) => (edit.kind === 'delete' ? edit.toMs : edit.atMs + 1)));
  const byOwn = new Map<string, string[]>();
  for (const [own, name] of edits.flatMap(({ names = [] }) => names))
    byOwn.getOrInsertComputed(own, () => [own]).push(name);
  const former = new Map(Array.from(byOwn.values(), (all) => [all.at(-1), all.slice(0, -1)]));
  return { edits, endMs, former, names: new Map<string, Map<string, string>>() };
}

export const NO_EDITS = new EditFilter();
