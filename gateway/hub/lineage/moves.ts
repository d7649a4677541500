import { ALL_TIME, msOf } from '../../../core/history/index.ts';
import { HOUR_MS, keyOf, relatedNames, valuesOf } from '../../../core/hub/history.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { inBuckets, type Span } from '../../../core/time/index.ts';
import type { Archive } from '../../archive/archive.ts';
import type { JsonDoc } from '../../cluster/crdt/index.ts';

const MOVES = '=moves';
/** This many fit in a CRDT value. */
const MOVES_KEPT = 150;
/** A key's time is in nanoseconds if it is longer. */
const MS_DIGITS = 13;

export interface AppliedMove {
  /** A hash of the edit's id. */
  token: number;
  kind: 'rename' | 'merge';
  from: string;
  to: string;
  installation: string;
  /** For a merge: outside this range, the readings of `to` are those of `from`. */
  mixed?: Span | undefined;
  /** When the hub found that the site no longer has this edit. */
  lostMs?: number | undefined;
}

/** The renames and merges that the hub has applied for a site, so that it can take back those that a restore loses. */
export class Moves {
  readonly #doc: JsonDoc;
  readonly #installation: string;
  readonly #flush: () => Promise<void>;
  /** As of the start of the request. */
  readonly #related: Map<string, string[]>;

  constructor(doc: JsonDoc, installation: string, flush: () => Promise<void>) {
    this.#doc = doc;
    this.#installation = installation;
    this.#flush = flush;
    this.#related = relatedNames(this.#all.map(({ from, to }) => [from, to]));
  }

  /** Resolves when it is durable. */
  save({ token, kind, from, to, mixed, lostMs }: Omit<AppliedMove, 'installation'>): Promise<void> {
    const move: AppliedMove = { token, kind, from, to, mixed, lostMs, installation: this.#installation };
    this.#doc.write(MOVES, [...this.#all.filter((each) => each.token !== token), move].slice(-MOVES_KEPT));
    return this.#flush();
  }

  get(token: number): AppliedMove | undefined {
    return this.#all.find((move) => move.token === token);
  }

  /** A reading's key under each name that a lost merge may have left it under. Undefined if there was none. */
  mergedKeysOf(key: string): string[] | undefined {
    const [device = '', time = ''] = key.split(' ');
    const names = this.#related.get(device);
    const atMs = Number(time) / (time.length > MS_DIGITS ? 1e6 : 1);
    const isMerged = this.#all.some(
      ({ kind, to, installation, lostMs = 0 }) =>
        kind === 'merge' && atMs < lostMs && installation === this.#installation && names?.includes(to),
    );
    return isMerged ? names?.map((name) => `${name} ${time}`) : undefined;
  }

  /** This installation's moves that are in force at the hub but not among the tokens, newest first. */
  missingFrom(tokens: readonly number[]): AppliedMove[] {
    return this.#all.filter((move) => this.#isInForce(move) && !tokens.includes(move.token)).reverse();
  }

  /**
   * The stored readings that are the `sent` ones under a name that another branch gave them. `sent` must have all of the site's
   * readings in each of its milliseconds.
   */
  async duplicatesOf(sent: Point[], read: () => Promise<Point[] | undefined>, isNumeric: boolean): Promise<Point[]> {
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
      valuesOf([held, original], isNumeric).size === valuesOf([original], isNumeric).size;
    return ((await read()) ?? []).filter(
      (held) => !keys.has(keyOf(held, isNumeric)) && originals.get(placeOf(held))?.some((one) => repeats(held, one)),
    );
  }

  #isInForce({ installation, lostMs }: AppliedMove): boolean {
    return installation === this.#installation && lostMs === undefined;
  }

  get #all(): AppliedMove[] {
    return this.#doc.read(MOVES) ?? [];
  }
}

/** Call it before the merge. The device that has the first reading also has the earlier rollups, and a successor goes on reporting. */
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
