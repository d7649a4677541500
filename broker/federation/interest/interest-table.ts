import { fromOfflineFilter, toOfflineFilter } from '../../topic-filters/index.ts';
import { SetHash } from '../set-hash.ts';
import { FILTERS_MAX, type InterestFrame, type InterestVersion, interestFrames } from './frame.ts';
import { InterestRoutes, type TopicRoute } from './interest-routes.ts';

/**
 * The result of applying a frame. Only the first two are forwarded to other neighbours.
 * `applied`: its version is now in force.
 * `partial`: more frames of the version follow.
 * `known`: nothing new.
 * `foreign`: its boot differs from the advertised one.
 * `pull`: a version is missing; request a snapshot.
 * `damaged`: hash mismatch; request a snapshot.
 * `refused`: more than FILTERS_MAX filters.
 */
export type ApplyResult = 'applied' | 'partial' | 'known' | 'foreign' | 'pull' | 'damaged' | 'refused';

interface Pending {
  boot: string;
  version: number;
  base: number;
  add: Set<string>;
  remove: Set<string>;
}

class Interest {
  boot = '';
  /** 0 until the first version is applied. */
  version = 0;
  hash = new SetHash();
  readonly filters = new Set<string>();
  pending: Pending | undefined;
}

/**
 * The subscription filters of all other brokers.
 *
 * Versions are compared only within a boot, and a broker's advertisement determines its current boot. The old filters stay in
 * force until those of a new boot arrive, so that messages for persistent sessions are still routed.
 */
export class InterestTable {
  readonly #bootOf: (node: string) => string | undefined;
  readonly #interests = new Map<string, Interest>();
  readonly #routes = new InterestRoutes();
  #damaged = 0;
  #refused = 0;
  #groupsWithdrawn = 0;

  /** `bootOf`: a broker's advertised boot. Frames of unadvertised brokers are ignored, which limits the table's size. */
  constructor(bootOf: (node: string) => string | undefined) {
    this.#bootOf = bootOf;
  }

  get damaged(): number {
    return this.#damaged;
  }

  get refused(): number {
    return this.#refused;
  }

  /** How often a broker has lost the last member of a share group. */
  get groupsWithdrawn(): number {
    return this.#groupsWithdrawn;
  }

  /** The frame must already be validated. */
  apply(frame: InterestFrame): ApplyResult {
    const { node, boot, version, base, hash } = frame;
    if (boot !== this.#bootOf(node)) return 'foreign';
    const interest = this.#interests.getOrInsertComputed(node, () => new Interest());
    const isSameBoot = interest.boot === boot;
    if (isSameBoot && version < interest.version) return 'known';
    if (isSameBoot && version === interest.version && hash === interest.hash.hex) return 'known';
    if (base !== 0 && !(isSameBoot && base === interest.version)) return 'pull';
    const news = gather(interest, frame);
    const pending = interest.pending as Pending;
    if (pending.add.size + pending.remove.size > FILTERS_MAX) {
      interest.pending = undefined;
      this.#refused += 1;
      return 'refused';
    }
    if (frame.more) return news ? 'partial' : 'known';
    interest.pending = undefined;
    if (this.#take(node, interest, pending, hash)) return 'applied';
    this.#damaged += 1;
    return 'damaged';
  }

  version(node: string): InterestVersion | undefined {
    const interest = this.#interests.get(node);
    if (interest === undefined || interest.version === 0) return undefined;
    return { boot: interest.boot, version: interest.version, hash: interest.hash.hex };
  }

  snapshot(node: string): InterestFrame[] {
    const version = this.version(node);
    if (version === undefined) return [];
    return interestFrames({ node, ...version, base: 0 }, { add: this.filtersOf(node), remove: [] });
  }

  /** Call when the broker's advertisement is removed. */
  forget(node: string): void {
    for (const filter of this.filtersOf(node)) this.#routes.remove(filter, node);
    this.#interests.delete(node);
  }

  filtersOf(node: string): ReadonlySet<string> {
    return this.#interests.get(node)?.filters ?? new Set();
  }

  get streamFilters(): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#routes.streamFilters;
  }

  get hasShares(): boolean {
    return this.#routes.shareFilters > 0;
  }

  /** Returns the same object until a filter changes or the cache evicts it. */
  routeOf(topic: string): TopicRoute {
    return this.#routes.of(topic);
  }

  /** Applies the change atomically; false on a hash mismatch. */
  #take(node: string, interest: Interest, change: Pending, hash: string): boolean {
    const { filters } = interest;
    const leaving = [...(change.base === 0 ? filters : change.remove)].filter(
      (filter) => filters.has(filter) && !change.add.has(filter),
    );
    const entering = [...change.add].filter((filter) => !filters.has(filter));
    const next = interest.hash.copy();
    for (const filter of leaving) next.remove(filter);
    for (const filter of entering) next.add(filter);
    if (next.hex !== hash) return false;
    for (const filter of leaving) {
      filters.delete(filter);
      this.#routes.remove(filter, node);
    }
    for (const filter of entering) {
      filters.add(filter);
      this.#routes.add(filter, node);
    }
    for (const group of leaving.map(fromOfflineFilter))
      if (group.startsWith('$share/') && !filters.has(group) && !filters.has(toOfflineFilter(group)))
        this.#groupsWithdrawn += 1;
    interest.hash = next;
    interest.boot = change.boot;
    interest.version = change.version;
    return true;
  }
}

/**
 * Merges a frame into its pending version and returns whether it added anything. Frames may arrive by several paths and be split
 * differently, so filters are collected as sets and the final hash detects omissions.
 */
function gather(interest: Interest, { boot, version, base, add, remove }: InterestFrame): boolean {
  const known = interest.pending;
  const isFirst = known?.boot !== boot || known.version !== version || known.base !== base;
  const pending = isFirst ? { boot, version, base, add: new Set<string>(), remove: new Set<string>() } : known;
  interest.pending = pending;
  const sizeBefore = pending.add.size + pending.remove.size;
  for (const filter of add) pending.add.add(filter);
  for (const filter of remove) pending.remove.add(filter);
  return isFirst || pending.add.size + pending.remove.size > sizeBefore;
}
