import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  type Advertisement,
  type AdvertisementChange,
  areFarApart,
  compareAge,
  compareSequences,
  NEIGHBOURS_MAX,
  sameLinks,
} from './advertisement.ts';
import { type Routes, shortestPaths } from './routes.ts';

/** Limit on known brokers, including this one. At the limit, new brokers are refused and counted. */
export const NODES_MAX = 1_024;

/** The actions to take for a received advertisement. */
export interface Reception {
  /** Send to every neighbour except the sender. */
  flood?: Advertisement;
  /** Send back to the sender, whose copy is older. */
  answer?: Advertisement;
  /** Another broker's links or process changed, so routes may have changed. */
  isNew: boolean;
}

/**
 * A link-state database, as in OSPF (RFC 2328).
 *
 * Each broker's highest sequence wins. A restarted broker begins at 1, learns its old sequence from its neighbours and floods a
 * higher one, so neither clocks nor disk are needed.
 */
export class LinkStateDatabase {
  readonly #others = new Map<string, Advertisement>();
  readonly #unreachableSinceMs = new Map<string, number>();
  #own: Advertisement;
  #routes: Routes | undefined;
  #refused = 0;
  #outbid = 0;
  #implausible = 0;

  constructor(own: Pick<Advertisement, 'node' | 'incarnation' | 'boot' | 'isLeaf' | 'isLowWear'>) {
    this.#own = {
      ...own,
      sequence: 1,
      neighbours: [],
      interestVersion: 0,
      interestHash: '',
    };
  }

  get own(): Advertisement {
    return this.#own;
  }

  get refused(): number {
    return this.#refused;
  }

  get implausible(): number {
    return this.#implausible;
  }

  /**
   * How often this broker superseded an advertisement with its id that it did not send. About one per start is normal; steady
   * growth means that two processes share the id.
   */
  get outbid(): number {
    return this.#outbid;
  }

  /**
   * Returns the advertisement to flood, or undefined if nothing changed. Throws INTERNAL above NEIGHBOURS_MAX; the caller must
   * refuse excess links.
   */
  advertise(change: AdvertisementChange): Advertisement | undefined {
    const neighbours = [...new Set(change.neighbours ?? this.#own.neighbours)].sort();
    if (neighbours.length > NEIGHBOURS_MAX) {
      throw new LatticeError(
        'INTERNAL',
        `${neighbours.length} neighbours to advertise; the limit is ${NEIGHBOURS_MAX}.`,
      );
    }
    const next: Advertisement = { ...this.#own, ...change, neighbours };
    const isSame =
      sameLinks(next, this.#own) &&
      next.incarnation === this.#own.incarnation &&
      next.interestVersion === this.#own.interestVersion &&
      next.interestHash === this.#own.interestHash;
    return isSame ? undefined : this.#setOwn(next, this.#own.sequence + 1);
  }

  refresh(): Advertisement {
    return this.#setOwn(this.#own, this.#own.sequence + 1);
  }

  /** The advertisement must already be validated. */
  receive(advertisement: Advertisement): Reception {
    const known = this.of(advertisement.node);
    if (known !== undefined && areFarApart(advertisement.sequence, known.sequence)) this.#implausible += 1;
    if (advertisement.node === this.#own.node) return this.#receiveOwn(advertisement);
    if (known === undefined) {
      // + 1 for this broker.
      if (this.#others.size + 1 >= NODES_MAX) {
        this.#refused += 1;
        return { isNew: false };
      }
    } else {
      const age = compareAge(advertisement, known);
      if (age < 0) return { answer: known, isNew: false };
      if (age === 0) return { isNew: false };
    }
    this.#others.set(advertisement.node, advertisement);
    const linksChanged = known === undefined || !sameLinks(advertisement, known);
    if (linksChanged) this.#routes = undefined;
    const isNew = linksChanged || advertisement.boot !== known.boot || advertisement.incarnation !== known.incarnation;
    return { flood: advertisement, isNew };
  }

  /** This broker's advertisement comes first. */
  all(): Advertisement[] {
    return [this.#own, ...this.#others.values()];
  }

  of(node: string): Advertisement | undefined {
    return node === this.#own.node ? this.#own : this.#others.get(node);
  }

  /**
   * Removes and returns the brokers unreachable for longer than `ageMsMax`. Call periodically with monotonic time: the age counts
   * from the first call that finds a broker unreachable.
   */
  forget(nowMs: number, ageMsMax: number): string[] {
    const reachable = new Set(this.routes().reachable);
    const forgotten: string[] = [];
    for (const node of this.#others.keys()) {
      if (reachable.has(node)) {
        this.#unreachableSinceMs.delete(node);
        continue;
      }
      const sinceMs = this.#unreachableSinceMs.getOrInsertComputed(node, () => nowMs);
      if (nowMs - sinceMs > ageMsMax) forgotten.push(node);
    }
    // Unreachable brokers are on no path, so the cached routes stay valid.
    for (const node of forgotten) {
      this.#others.delete(node);
      this.#unreachableSinceMs.delete(node);
    }
    return forgotten;
  }

  /** Cached until a link changes. */
  routes(): Routes {
    this.#routes ??= shortestPaths(this.#own.node, (node) => this.of(node));
    return this.#routes;
  }

  #receiveOwn(advertisement: Advertisement): Reception {
    const isOfThisProcess = advertisement.boot === this.#own.boot;
    const ahead = compareSequences(advertisement.sequence, this.#own.sequence);
    if (ahead < 0) return { answer: this.#own, isNew: false };
    if (isOfThisProcess && ahead === 0) return { isNew: false };
    this.#outbid += 1;
    const own = this.#setOwn(this.#own, advertisement.sequence + 1);
    return { flood: own, answer: own, isNew: false };
  }

  #setOwn(next: Advertisement, sequence: number): Advertisement {
    if (!sameLinks(next, this.#own)) this.#routes = undefined;
    this.#own = { ...next, sequence };
    return this.#own;
  }
}
