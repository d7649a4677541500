import type { Random } from '../../../../core/random/index.ts';

/** Below this a fixed order is kept: between two probes of one member lies one round, where a new order could make it two. */
const SHUFFLE_MIN = 8;
const PROMOTED_MAX = 64;

/** Whom to probe next: all in turns, in an order by chance that is made anew each round (SWIM, section 4.3). */
export class ProbeOrder {
  readonly #random: Random;
  #names: string[] = [];
  #at = 0;
  /** Out of turn. */
  #promoted: string[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  /** Who is new takes a place by chance. */
  setNames(names: ReadonlySet<string>): void {
    this.#names = this.#names.filter((name) => names.has(name));
    this.#promoted = this.#promoted.filter((name) => names.has(name));
    this.#at = Math.min(this.#at, this.#names.length);
    const known = new Set(this.#names);
    for (const name of names) {
      if (!known.has(name)) this.#names.splice(this.#random.below(this.#names.length + 1), 0, name);
    }
  }

  /** Comes next, once, whosever turn it is. */
  promote(name: string): void {
    if (this.#promoted.length < PROMOTED_MAX && !this.#promoted.includes(name)) this.#promoted.push(name);
  }

  next(isProbed: (name: string) => boolean): string | undefined {
    for (let name = this.#promoted.shift(); name !== undefined; name = this.#promoted.shift()) {
      if (isProbed(name)) return name;
    }
    for (let tried = 0; tried < this.#names.length; tried++) {
      if (this.#at >= this.#names.length) this.#newRound();
      const name = this.#names[this.#at++] as string;
      if (isProbed(name)) return name;
    }
    return undefined;
  }

  #newRound(): void {
    this.#at = 0;
    if (this.#names.length >= SHUFFLE_MIN) shuffle(this.#names, this.#random);
  }
}

/** Fisher and Yates, in place. */
function shuffle(names: string[], random: Random): void {
  for (let index = names.length - 1; index > 0; index--) {
    const swap = random.below(index + 1);
    [names[index], names[swap]] = [names[swap] as string, names[index] as string];
  }
}

/** Below so many names all are looked at; above it is tried with names by chance. */
const FEW_NAMES = 24;
const TRIES_PER_NAME = 8;

/** So many of the names that are wanted, by chance; fewer when there are no more. */
export function sample(
  names: readonly string[],
  count: number,
  random: Random,
  isWanted: (name: string) => boolean,
): string[] {
  if (names.length <= FEW_NAMES) {
    const wanted = names.filter(isWanted);
    shuffle(wanted, random);
    return wanted.slice(0, count);
  }
  const chosen = new Set<string>();
  for (let tries = count * TRIES_PER_NAME; tries > 0 && chosen.size < count; tries--) {
    const name = names[random.below(names.length)] as string;
    if (isWanted(name)) chosen.add(name);
  }
  return [...chosen];
}
