import { HOUR_MS, inBuckets, type Span } from '../../../../core/base/time/index.ts';
import { ALL_TIME, msOf } from '../../../../core/history/index.ts';
import { keyOf, relatedNames, valuesOf } from '../../../../core/hub/history.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Archive } from '../../../archive/archive.ts';
import type { JsonDoc } from '../../../cluster/crdt/index.ts';
import { type Marks, wasMoved } from './merge-marks.ts';

const MOVES = '=moves';
/** The hub remembers this many moves (device renames and merges) per site, which is what fits in one CRDT value. */
const MOVES_KEPT = 150;
/** In a reading's key, `DEVICE TIME`, TIME is in milliseconds if it has up to this many digits, and otherwise in nanoseconds. */
const MS_DIGITS = 13;

export interface AppliedMove {
  /** A hash of the edit's id. */
  token: number;
  kind: 'rename' | 'merge';
  from: string;
  to: string;
  atMs: number;
  installation: string;
  /** For a merge: the time range in which `to` may have readings of its own. All its readings outside the range came from `from`. */
  mixed?: Span | undefined;
  /** When the hub found that the site had lost this rename or merge by restoring an older backup. */
  lostMs?: number | undefined;
}

/** The renames and merges that the hub has applied for a site, so that it can take back those that a restore loses. */
export class Moves {
  readonly #doc: JsonDoc;
  readonly #installation: string;
  readonly #flush: () => Promise<void>;
  /** Maps a device name to all names connected to it by a chain of renames or merges. Computed once, in the constructor. */
  readonly #related: Map<string, string[]>;
  /** `#lost` has the merges that this installation lost in a restore. `#aliases` is like `#related`, but ignores those merges. */
  readonly #lost: AppliedMove[];
  readonly #aliases: Map<string, string[]>;

  constructor(doc: JsonDoc, installation: string, flush: () => Promise<void>) {
    this.#doc = doc;
    this.#installation = installation;
    this.#flush = flush;
    this.#related = relatedNames(this.#all.map(({ from, to }) => [from, to]));
    const isLost = (move: AppliedMove) => move.kind === 'merge' && move.installation === installation && move.lostMs;
    this.#lost = this.#all.filter(isLost);
    this.#aliases = relatedNames(this.#all.map((move) => (isLost(move) ? [] : [move.from, move.to])));
  }

  /** Adds or replaces the record of a move, and resolves once the record is durable. */
  save({ token, kind, from, to, atMs, mixed, lostMs }: Omit<AppliedMove, 'installation'>): Promise<void> {
    const move: AppliedMove = { token, kind, from, to, atMs, mixed, lostMs, installation: this.#installation };
    this.#doc.write(MOVES, [...this.#all.filter((each) => each.token !== token), move].slice(-MOVES_KEPT));
    return this.#flush();
  }

  get(token: number): AppliedMove | undefined {
    return this.#all.find((move) => move.token === token);
  }

  get hasLostMerge(): boolean {
    return this.#lost.length > 0;
  }

  /**
   * Finds where the hub moved the reading at `key` during device merges that the site has since lost by restoring a backup. Keys have the
   * form `DEVICE TIME`, and `held` has the hub's stored readings by key.
   */
  mergedKeysOf(key: string, marks: Marks, held: ReadonlyMap<string, Point[]>): string[] {
    const [device = '', time = ''] = key.split(' ');
    if (!/^\d+$/.test(time)) return [];
    return this.#lost.flatMap(({ token, from }) => {
      const isTaken = marks.both.has(`${token} ${time}`);
      if (!this.#isSame(device, from) || (isTaken && time.length <= MS_DIGITS)) return [];
      // If the target already had a reading at that timestamp, the merge stored this one a nanosecond later.
      const keys = this.#related.get(device)?.map((name) => `${name} ${BigInt(time) + BigInt(isTaken)}`) ?? [];
      return keys.filter((each) => held.get(each)?.every((point) => wasMoved(marks, token, time, point)));
    });
  }

  /**
   * The moves that the hub has applied for this installation and not reversed, but that the site no longer has, newest first. `tokens`
   * identifies the moves that the site does have.
   */
  missingFrom(tokens: readonly number[]): AppliedMove[] {
    return this.#all.filter((move) => this.#isInForce(move) && !tokens.includes(move.token)).reverse();
  }

  /**
   * Finds stored copies of the `sent` readings under another device name, left by a rename or merge that the site lost in a restore or
   * reinstallation. For each millisecond that occurs in `sent`, it must include all of the site's readings.
   */
  async duplicatesOf(
    sent: Point[],
    read: () => Promise<Point[] | undefined>,
    isNumeric: boolean,
    marks: Marks,
  ): Promise<Point[]> {
    const related = this.#related;
    const moved = new Set(this.#all.flatMap((move) => (this.#isInForce(move) ? [] : (related.get(move.from) ?? []))));
    const placeOf = (point: Point): string => `${related.get(point.tags['device'] as string)?.[0]} ${msOf(point)}`;
    const originals = Map.groupBy(
      sent.filter(({ tags }) => moved.has(tags['device'] as string)),
      placeOf,
    );
    if (originals.size === 0) return [];
    const keys = new Set(sent.map((point) => keyOf(point, isNumeric)));
    const repeats = (held: Point, original: Point): boolean =>
      held.tags['device'] !== original.tags['device'] &&
      !this.#isTargetsOwn(keyOf(held, isNumeric), original.tags['device'] as string, marks) &&
      valuesOf([held, original], isNumeric).size === valuesOf([original], isNumeric).size;
    return ((await read()) ?? []).filter(
      (held) => !keys.has(keyOf(held, isNumeric)) && originals.get(placeOf(held))?.some((one) => repeats(held, one)),
    );
  }

  /**
   * Whether the device in `key` (`DEVICE TIME`) already had a reading at that time before `device` was merged into it. If so, that reading
   * is not a duplicate of one from `device`.
   */
  #isTargetsOwn(key: string, device: string, marks: Marks): boolean {
    const [name = '', time] = key.split(' ');
    const merges = this.#lost.filter(({ from, to }) => this.#isSame(device, from) && this.#isSame(name, to));
    return merges.length > 0 && merges.every(({ token }) => marks.both.has(`${token} ${time}`));
  }

  #isSame(name: string, other: string): boolean {
    return this.#aliases.get(name)?.includes(other) ?? name === other;
  }

  #isInForce({ installation, lostMs }: AppliedMove): boolean {
    return installation === this.#installation && lostMs === undefined;
  }

  get #all(): AppliedMove[] {
    return this.#doc.read(MOVES) ?? [];
  }
}

/**
 * The time range in which a merge's target, `to`, may have data of its own. Call it before the merge. The range is unbounded at the start
 * if `to` reported before `from`, since any rollups older than the raw readings then belong to `to`. It is unbounded at the end unless the
 * readings of `to` stop before those of `from` begin.
 */
export async function mixedSpanOf(
  archive: Archive,
  site: string,
  { from, to }: Pick<AppliedMove, 'from' | 'to'>,
): Promise<Span> {
  async function extentOf(device: string): Promise<Span | undefined> {
    const series = { tags: { site: [site], device: [device] } };
    const pages: Span[] = [];
    for await (const page of archive.pages(series, [0, ALL_TIME.toMs])) pages.push(page);
    const ends = await Promise.all(
      [...pages.slice(0, 1), ...pages.slice(-1)].map((page) => archive.read(series, page)),
    );
    const times = ends
      .flat()
      .map(msOf)
      .sort((one, other) => one - other);
    return times.length > 0 ? [times[0] as number, (times.at(-1) as number) + 1] : undefined;
  }
  const [moved, own] = [await extentOf(from), await extentOf(to)];
  if (moved === undefined || own === undefined) return [ALL_TIME.fromMs, ALL_TIME.toMs];
  const [fromMs, toMs] = inBuckets([own], HOUR_MS)[0] as Span;
  return [moved[0] < fromMs ? fromMs : ALL_TIME.fromMs, moved[0] >= own[1] ? toMs : ALL_TIME.toMs];
}
