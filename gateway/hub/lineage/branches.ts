import { ALL_TIME } from '../../../core/history/index.ts';
import { GAPS_MAX } from '../../../core/hub/claim.ts';
import { HOUR_MS, hashOf } from '../../../core/hub/history.ts';
import { bucketStart, inBuckets, minus, type Span, union } from '../../../core/time/index.ts';
import type { JsonDoc } from '../../cluster/crdt/index.ts';
import type { Branch } from '../receiver.ts';

const [BRANCH, LATE, AHEAD] = ['=branch', '=late.', '=ahead'];
/** A reading is on time if its timestamp is this close to the position at which it arrives. */
const ON_TIME_MS = 600_000;
const KEPT = { tenures: 32, lateHours: 64, spansPerHour: 8 };

export interface SavedBranch extends Branch {
  enrolment: string;
  gaps: Span[];
  /** The earlier installations in order, each with its last position. */
  tenures: [installation: string, toMs: number][];
  /** The timestamps that readings of other installations may have. */
  foreign: Span[];
  /** Those of any other branch, which include `foreign`. */
  shared: Span[];
}

/** The timestamps of the readings that arrived late within a range of positions. */
type Late = [arrived: Span, timestamps: Span[]];

/** Records which branch of a site's history the hub follows, and at which times the hub has readings of other branches. */
export class Branches {
  readonly #doc: JsonDoc;

  constructor(doc: JsonDoc) {
    this.#doc = doc;
  }

  get current(): SavedBranch | undefined {
    return this.#doc.read(BRANCH);
  }

  /** Follows the newest timestamp that was ahead of its position, as from a clock that is slightly fast. */
  get aheadMs(): number {
    return this.#doc.read(AHEAD) ?? 0;
  }

  /** `endMs` is the last position of the previous sender, if there was one. */
  follow(
    next: Pick<SavedBranch, 'enrolment' | 'installation' | 'gaps'>,
    endMs: number | undefined,
    nowMs: number,
  ): void {
    const [old, { enrolment, installation }] = [this.current, next];
    const same = old?.installation === installation ? old : undefined;
    const gaps = union(next.gaps, [], GAPS_MAX);
    const ended: SavedBranch['tenures'] = same || endMs === undefined ? [] : [[old?.installation ?? '', endMs]];
    const tenures = [...(old?.tenures ?? []), ...ended].slice(-KEPT.tenures);
    const periods = tenures.flatMap(([whose, toMs], at): Span[] =>
      whose === installation ? [] : [[tenures[at - 1]?.[1] ?? 0, toMs]],
    );
    // An external store may be newer than a restored hub's own records, so the last period counts until now.
    const timesOf = (spans: Span[]): Span[] =>
      this.#timestampsOf(spans.map(([fromMs, toMs]) => [fromMs, old && toMs === endMs ? nowMs : toMs]));
    const foreign = same?.foreign ?? timesOf(periods);
    const shared = union(same?.shared ?? foreign, timesOf(minus(gaps, same?.gaps ?? [])));
    const id = hashOf(`${installation} ${gaps}`).toString(36);
    const others = union(periods, gaps);
    this.#doc.write(BRANCH, {
      id,
      installation,
      others,
      enrolment,
      gaps,
      tenures,
      foreign,
      shared,
    } satisfies SavedBranch);
  }

  /** Notes the timestamps of a backlog or an import. Each hub node has its own list. Returns whether that has changed. */
  noteArrival(hubNode: string, position: number, timestampsMs: readonly number[]): boolean {
    const hours = new Set<number>();
    let newestMs = 0;
    for (const atMs of timestampsMs) {
      if (Math.abs(atMs - position) > ON_TIME_MS) hours.add(bucketStart(atMs, HOUR_MS));
      else newestMs = Math.max(newestMs, atMs);
    }
    if (newestMs >= Math.max(position, this.aheadMs)) this.#doc.write(AHEAD, newestMs + 1);
    if (hours.size === 0) return false;
    const hourFrom = (ms: number): Span => [ms, ms + HOUR_MS];
    const list = [...(this.#doc.read<Late[]>(LATE + hubNode) ?? [])];
    const arrived = hourFrom(bucketStart(position, HOUR_MS));
    const known = list.at(-1)?.[0][0] === arrived[0] ? list.splice(-1) : [];
    list.push(merged([...known, [arrived, [...hours].map(hourFrom)]]));
    if (list.length > KEPT.lateHours) list.unshift(merged(list.splice(0, 2)));
    return this.#doc.write(LATE + hubNode, list);
  }

  /** In whole hours, so that no rollup is split. It may include too much, but never too little. */
  #timestampsOf(periods: Span[]): Span[] {
    const late = this.#doc
      .entries<Late[]>(LATE)
      .flatMap(([, list]) => list)
      .filter(([[from, to]]) => periods.some(([fromMs, toMs]) => from <= toMs && to > fromMs));
    const onTime = periods.map(
      ([fromMs, toMs]): Span => [fromMs ? fromMs - ON_TIME_MS : ALL_TIME.fromMs, toMs + ON_TIME_MS],
    );
    return inBuckets([...onTime, ...late.flatMap(([, timestamps]) => timestamps)], HOUR_MS);
  }
}

function merged(all: Late[]): Late {
  const [arrivals, timestamps] = [all.map(([arrived]) => arrived), all.flatMap(([, spans]) => spans)];
  return [union(arrivals, [], 1)[0] as Span, union(timestamps, [], KEPT.spansPerHour)];
}
