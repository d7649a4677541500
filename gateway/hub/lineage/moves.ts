import { msOf } from '../../../core/history/index.ts';
import { keyOf, relatedNames, valuesOf } from '../../../core/hub/history.ts';
import type { Point } from '../../../core/protocol/index.ts';
import type { JsonDoc } from '../../cluster/crdt/index.ts';

const MOVES = '=moves';
/** This many fit in a CRDT value. */
const MOVES_KEPT = 200;

export interface AppliedMove {
  /** A hash of the edit's id. */
  token: number;
  kind: 'rename' | 'merge';
  from: string;
  to: string;
  installation: string;
  /** When the hub found that the site no longer has this edit. */
  lostMs?: number | undefined;
}

/** The renames and merges that the hub has applied for a site, so that it can take back those that a restore loses. */
export class Moves {
  readonly #doc: JsonDoc;
  readonly #installation: string;
  readonly #flush: () => Promise<void>;

  constructor(doc: JsonDoc, installation: string, flush: () => Promise<void>) {
    this.#doc = doc;
    this.#installation = installation;
    this.#flush = flush;
  }

  /** Resolves when it is durable. */
  save({ token, kind, from, to, lostMs }: Omit<AppliedMove, 'installation'>): Promise<void> {
    const move: AppliedMove = { token, kind, from, to, lostMs, installation: this.#installation };
    this.#doc.write(MOVES, [...this.#all.filter((each) => each.token !== token), move].slice(-MOVES_KEPT));
    return this.#flush();
  }

  lostMsOf(token: number): number | undefined {
    return this.#all.find((move) => move.token === token)?.lostMs;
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
    const related = relatedNames(this.#all.map(({ from, to }) => [from, to]));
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
