import type { Random } from '../../base/random/index.ts';
import { hostOf, isTlsUrl, portOf, tlsUrl, withHost } from '../../net/index.ts';
import type { BrokerEntry, BrokerList } from '../../protocol/index.ts';

export interface BrokerChoiceOptions {
  configured: readonly string[];
  /** The index of the client's preferred broker. Default: none; start at a random one. */
  own?: number | undefined;
  random: Random;
}

/** `draining`: the current broker is draining. `ownIsBack`: the preferred broker is healthy again. */
export type LeaveReason = 'draining' | 'ownIsBack';

interface Candidate {
  url: string;
  weight: number;
  isDraining: boolean;
}

/** The selection weight of a configured broker that is not in the advertised list. It is low: such a broker is down or third-party. */
const UNLISTED_WEIGHT = 0.05;
/** The preferred broker is chosen while its weight is at least this fraction of the highest. */
const OWN_SHARE_MIN = 0.5;

/**
 * Chooses the next broker to try, from the configuration and the list that brokers publish.
 *
 * - Every broker is tried once before any is retried; the one just lost comes last.
 * - Without a list: the configured brokers in turn, the preferred one first.
 * - With a list: the preferred broker if it is healthy and not much busier than the others; otherwise at random, weighted by
 * spare capacity.
 * - Draining brokers come last.
 *
 * A client returns to its preferred broker once that is healthy, so clients rebalance after a rolling restart.
 *
 * Only listed URLs with a configured scheme are used, so a TLS client is never downgraded; it uses TLS on the listed plaintext
 * ports too. If a broker has several URLs, each failed round tries the next.
 */
export class BrokerChoice {
  readonly #configured: readonly string[];
  readonly #own: string | undefined;
  readonly #random: Random;
  readonly #schemes: ReadonlySet<string>;
  #list: BrokerList = [];
  /** The broker last reached at each configured URL; it may advertise a different URL. */
  readonly #reachedAt = new Map<string, BrokerEntry>();
  readonly #tried = new Set<string>();
  #last: string | undefined;
  #failedRounds = 0;

  /** `configured` must not be empty. */
  constructor({ configured, own, random }: BrokerChoiceOptions) {
    const start = own ?? random.below(configured.length);
    this.#configured = configured.map((_, index) => configured[(start + index) % configured.length] as string);
    this.#own = own === undefined ? undefined : this.#configured[0];
    this.#random = random;
    this.#schemes = new Set(configured.map(schemeOf));
  }

  get size(): number {
    return this.#candidates().length;
  }

  /** Records the list published by the broker at `url`. */
  learn(url: string, list: BrokerList): void {
    const isTlsOnly = this.#configured.every(isTlsUrl);
    const secured = (entry: BrokerEntry): BrokerEntry => ({
      ...entry,
      urls: [...new Set([...entry.urls.filter(isTlsUrl), ...entry.urls.map(tlsUrl)])],
    });
    this.#list = seenFrom(url, isTlsOnly ? list.map(secured) : list);
    // A broker that advertises other URLs than before has moved, so the configured URL no longer stands for it.
    for (const [configured, { id, urls }] of this.#reachedAt)
      if (list.some((entry) => entry.id === id && `${entry.urls}` !== `${urls}`)) this.#reachedAt.delete(configured);
    const self = list.find(({ isSelf }) => isSelf);
    if (self !== undefined && this.#configured.includes(url)) this.#reachedAt.set(url, self);
  }

  /** Why a client connected to `url` should switch brokers; undefined if it should stay. */
  leaveReason(url: string): LeaveReason | undefined {
    const others = this.#candidates().filter((candidate) => candidate.url !== url);
    if (this.#entryAt(url)?.isDraining === true) return others.some((it) => !it.isDraining) ? 'draining' : undefined;
    // Return to the preferred broker only if it is in the broker list; otherwise it may be down.
    const own = this.#own !== undefined && this.#entryAt(this.#own) !== undefined ? this.#own : undefined;
    return others.some((other) => other.url === own && this.#isHealthy(other)) ? 'ownIsBack' : undefined;
  }

  next(): string {
    let candidates = this.#candidates();
    let open = candidates.filter(({ url }) => !this.#tried.has(url));
    if (open.length === 0) {
      this.#tried.clear();
      this.#failedRounds += 1;
      candidates = this.#candidates();
      open = candidates;
    }
    const { url } = this.#pick(open, candidates);
    this.#tried.add(url);
    this.#last = url;
    return url;
  }

  /** Records a successful connect, so that the other brokers are tried first if this connection is lost. */
  connected(url: string): void {
    this.#failedRounds = 0;
    this.#tried.clear();
    this.#tried.add(url);
  }

  #pick(open: readonly Candidate[], all: readonly Candidate[]): Candidate {
    const serving = open.filter(({ isDraining }) => !isDraining);
    const choices = serving.length > 0 ? serving : open;
    if (this.#list.length === 0) return this.#pickInTurn(choices, all);
    const own = choices.find(({ url }) => url === this.#own);
    return own !== undefined && this.#isHealthy(own) ? own : this.#pickByWeight(choices);
  }

  #isHealthy({ weight, isDraining }: Candidate): boolean {
    const emptiest = Math.max(...this.#candidates().map((candidate) => candidate.weight));
    return !isDraining && weight >= OWN_SHARE_MIN * emptiest;
  }

  #pickInTurn(choices: readonly Candidate[], all: readonly Candidate[]): Candidate {
    const last = all.findIndex(({ url }) => url === this.#last);
    const turn = (choice: Candidate): number => (all.indexOf(choice) - last - 1 + all.length) % all.length;
    return choices.reduce((first, choice) => (turn(choice) < turn(first) ? choice : first));
  }

  #pickByWeight(choices: readonly Candidate[]): Candidate {
    const total = choices.reduce((sum, { weight }) => sum + weight, 0);
    let left = this.#random.next() * total;
    for (const choice of choices) {
      left -= choice.weight;
      if (left < 0) return choice;
    }
    // Fall back to the last broker if all weights are 0, or rounding left a remainder.
    return choices.at(-1) as Candidate;
  }

  #candidates(): Candidate[] {
    const placed = new Set<string>();
    const candidates: Candidate[] = [];
    for (const url of this.#configured) {
      const entry = this.#entryAt(url);
      if (entry !== undefined && placed.has(entry.id)) continue;
      if (entry !== undefined) placed.add(entry.id);
      candidates.push({ url, weight: entry?.weight ?? UNLISTED_WEIGHT, isDraining: entry?.isDraining ?? false });
    }
    for (const { id, urls, weight, isDraining } of this.#list) {
      const usable = placed.has(id) ? [] : urls.filter((each) => this.#schemes.has(schemeOf(each)));
      const url = usable[this.#failedRounds % Math.max(1, usable.length)];
      if (url !== undefined) candidates.push({ url, weight, isDraining });
    }
    return candidates;
  }

  #entryAt(url: string): BrokerEntry | undefined {
    const id = this.#reachedAt.get(url)?.id;
    return this.#list.find((entry) => (id === undefined ? entry.urls.includes(url) : entry.id === id));
  }
}

function schemeOf(url: string): string {
  return url.slice(0, url.indexOf(':'));
}

/**
 * Adapts the broker list for a client connected to `url`. If the client reached the machine by another host than the advertised
 * one (a second interface, loopback, NAT), that host is tried first for the machine's other brokers too.
 */
function seenFrom(url: string, list: BrokerList): BrokerList {
  const self = list.find(({ isSelf }) => isSelf);
  if (self === undefined || self.urls[0] === url) return list;
  const host = hostOf(url);
  // Find the advertised URL with the same port. Without one, a proxy or port mapping is in use, and the list stays unchanged.
  const advertised = self.urls.find((each) => portOf(each) === portOf(url));
  if (advertised === undefined) return list;
  return list.map((entry) => {
    const nearby = entry.urls
      .filter((each) => hostOf(each) === hostOf(advertised) && (entry.isSelf || !self.urls.includes(each)))
      .map((each) => withHost(each, host));
    return { ...entry, urls: [...new Set([...nearby, ...entry.urls])] };
  });
}
