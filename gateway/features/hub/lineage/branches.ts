import { bucketStart, HOUR_MS, inBuckets, minus, type Span, union } from '../../../../core/base/time/index.ts';
import { ALL_TIME } from '../../../../core/history/index.ts';
import { type Claim, GAPS_MAX } from '../../../../core/hub/claim.ts';
import { hashOf } from '../../../../core/hub/history.ts';
import type { JsonDoc } from '../../../cluster/crdt/index.ts';
import type { Branch } from '../receiver.ts';

const [BRANCH, LATE, NEWEST] = ['=branch', '=late.', '=newest'];
/** A reading counts as on time, rather than backfilled, if its timestamp is within this much of the hub's time when it arrives. */
const ON_TIME_MS = 600_000;
const NEWEST_STEP_MS = ON_TIME_MS / 2;
const KEPT = { tenures: 32, lateHours: 64, spansPerHour: 8 };

export interface SavedBranch extends Branch {
  enrolment: string;
  gaps: Span[];
  /**
   * The site's earlier installations, oldest first. Each ended at `end` on the hub's logical clock (`Handover.now`), and at `endMs` in wall
   * time.
   */
  tenures: [installation: string, end: number, endMs: number][];
  /** See `Handover.unknownUntilMs`. */
  unknownMs: number | undefined;
  /** The time ranges in which the hub may have readings from other installations of the site. */
  foreign: Span[];
  /** `foreign`, plus the time ranges in which the hub may have readings that this installation lost in a restore. */
  shared: Span[];
}

export type Successor = Pick<Claim, 'installation' | 'gaps' | 'hasExternalStore'> & { enrolment: string };

interface Handover {
  /** The hub's present position: a logical timestamp that follows `wallMs`, but does not go back when the clock is set back. */
  now: number;
  wallMs: number;
  /** When the site's previous installation stopped sending, on the same logical clock as `now`. */
  end?: number | undefined;
  /** Before this time, the hub may have readings from senders that it has no record of. */
  unknownUntilMs?: number | undefined;
}

/** A period on the hub's logical clock in which late readings arrived, and the time ranges that those readings' own timestamps cover. */
type Late = [arrived: Span, timestamps: Span[]];

/**
 * Records a site's current branch (its history since the last reinstallation or restore), and the time ranges in which the hub may have
 * readings from the site's other branches.
 */
export class Branches {
  readonly #doc: JsonDoc;

  constructor(doc: JsonDoc) {
    this.#doc = doc;
  }

  get current(): SavedBranch | undefined {
    return this.#doc.read(BRANCH);
  }

  /**
   * The time at which to end the current branch: after the timestamps of all its readings that arrived on time (see ON_TIME_MS). `last` is
   * the last logical timestamp that the hub issued to the site, or 0 if it issued none.
   */
  endOf(last: number, now: number): number {
    const newestMs = this.#newestMs;
    return Math.max(newestMs, last || Math.min(now, newestMs ? newestMs + NEWEST_STEP_MS : now));
  }

  follow(next: Successor, { now, wallMs, end, unknownUntilMs }: Handover): void {
    const [old, { enrolment, installation }] = [this.current, next];
    const same = old?.installation === installation ? old : undefined;
    const gaps = union(next.gaps, [], GAPS_MAX);
    const id = hashOf(`${installation} ${gaps}`).toString(36);
    if (old?.id === id) return void this.#doc.write(BRANCH, { ...old, enrolment });
    const latestMs = Math.max(Math.round(wallMs), this.#newestMs);
    const ended: SavedBranch['tenures'] = same || !end ? [] : [[old?.installation ?? '', end, Math.min(end, latestMs)]];
    const tenures = [...(old?.tenures ?? []), ...ended].slice(-KEPT.tenures);
    const periodsBy = (column: 1 | 2): Span[] =>
      tenures.flatMap((one, at): Span[] =>
        one[0] === installation ? [] : [[tenures[at - 1]?.[column] ?? 0, one[column]]],
      );
    // Maps periods of arrival to the timestamp ranges of their readings. The previous sender's period is extended from `end` to `now`: if
    // the hub was restored from a backup, its store may hold readings that arrived after the recorded `end`.
    const timesOf = (spans: Span[]): Span[] =>
      this.#timestampsOf(
        spans.map(([from, to]) => [from, to === end ? Math.max(to, now) : to]),
        latestMs,
      );
    const unknownMs = old?.unknownMs ?? unknownUntilMs;
    const foreign = same?.foreign ?? timesOf(unknownMs ? [[0, unknownMs], ...periodsBy(1)] : periodsBy(1));
    const lost = minus(gaps, same?.gaps ?? []).map(([from, to]): Span => [next.hasExternalStore ? 0 : from, to]);
    const shared = union(same?.shared ?? foreign, timesOf(lost));
    const others = union(periodsBy(2), minus(gaps, [[latestMs, ALL_TIME.toMs]]));
    const saved: SavedBranch = { id, installation, others, enrolment, gaps, tenures, unknownMs, foreign, shared };
    this.#doc.write(BRANCH, saved);
  }

  /**
   * Records the hours covered by readings that did not arrive on time, such as a backlog or an import, in a separate list for each hub
   * node. Returns whether the list of `hubNode` changed.
   */
  noteArrival(hubNode: string, position: number, timestampsMs: readonly number[]): boolean {
    const hours = new Set<number>();
    let newestMs = 0;
    for (const atMs of timestampsMs) {
      if (Math.abs(atMs - position) > ON_TIME_MS) hours.add(bucketStart(atMs, HOUR_MS));
      else newestMs = Math.max(newestMs, atMs);
    }
    if (newestMs >= this.#newestMs + (newestMs >= position ? 0 : NEWEST_STEP_MS)) this.#doc.write(NEWEST, newestMs + 1);
    if (hours.size === 0) return false;
    const hourFrom = (ms: number): Span => [ms, ms + HOUR_MS];
    const list = [...(this.#doc.read<Late[]>(LATE + hubNode) ?? [])];
    const arrived = hourFrom(bucketStart(position, HOUR_MS));
    const known = list.at(-1)?.[0][0] === arrived[0] ? list.splice(-1) : [];
    list.push(merged([...known, [arrived, [...hours].map(hourFrom)]]));
    if (list.length > KEPT.lateHours) mergeCheapest(list);
    return this.#doc.write(LATE + hubNode, list);
  }

  /**
   * 1 ms after the newest timestamp of a reading that arrived on time. The value is saved only in steps of NEWEST_STEP_MS, so it may lag by
   * that much. A timestamp that is ahead of the hub's clock is saved at once.
   */
  get #newestMs(): number {
    return this.#doc.read(NEWEST) ?? 0;
  }

  /**
   * The time ranges of the readings that arrived during `periods`. They are rounded outwards to whole hours, so that no rollup is split.
   */
  #timestampsOf(periods: Span[], latestMs: number): Span[] {
    const late = this.#doc
      .entries<Late[]>(LATE)
      .flatMap(([, list]) => list)
      .filter(([[from, to]]) => periods.some(([fromMs, toMs]) => from <= toMs && to > fromMs));
    const onTime = periods.map(
      ([fromMs, toMs]): Span => [fromMs ? fromMs - ON_TIME_MS : ALL_TIME.fromMs, Math.min(toMs, latestMs) + ON_TIME_MS],
    );
    return inBuckets([...onTime, ...late.flatMap(([, timestamps]) => timestamps)], HOUR_MS);
  }
}

function merged(all: Late[]): Late {
  const [arrivals, timestamps] = [all.map(([arrived]) => arrived), all.flatMap(([, spans]) => spans)];
  return [union(arrivals, [], 1)[0] as Span, union(timestamps, [], KEPT.spansPerHour)];
}

/**
 * Shortens the list by merging two adjacent entries. An entry's area is the length of its arrival period times the total length of its
 * timestamp ranges. The pair whose merge adds the least area is chosen, so a large backfill tends to keep its own entry.
 */
function mergeCheapest(list: Late[]): void {
  const areaOf = ([[from, to], spans]: Late): number =>
    (to - from) * spans.reduce((sum, [start, end]) => sum + end - start, 0);
  const costs = list.slice(1).map((_, at) => {
    const pair = list.slice(at, at + 2);
    return pair.reduce((cost, one) => cost - areaOf(one), areaOf(merged(pair)));
  });
  const at = costs.indexOf(Math.min(...costs));
  list.splice(at, 0, merged(list.splice(at, 2)));
}
