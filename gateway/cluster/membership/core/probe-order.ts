import type { Random } from '../../../../core/base/random/index.ts';

/** Minimum group size for reshuffling the probe order. In smaller groups, a reshuffle could leave a member unprobed for two rounds. */
const SHUFFLE_MIN = 8;
const PROMOTED_MAX = 64;

/** Round-robin probe order, reshuffled each round (SWIM, section 4.3). */
export class ProbeOrder {
  readonly #random: Random;
  #names: string[] = [];
  #at = 0;
  /** Members to probe out of turn. */
  #promoted: string[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  /** New members are inserted at random positions. */
  setNames(names: ReadonlySet<string>): void {
    this.#names = this.#names.filter((name) => names.has(name));
    this.#promoted = this.#promoted.filter((name) => names.has(name));
    this.#at = Math.min(this.#at, this.#names.length);
    const known = new Set(this.#names);
    for (const name of names) {
      if (!known.has(name)) this.#names.splice(this.#random.below(this.#names.length + 1), 0, name);
    }
  }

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

/** Fisher-Yates shuffle, in place. */
function shuffle(names: string[], random: Random): void {
  for (let index = names.length - 1; index > 0; index--) {
    const swap = random.below(index + 1);
    [names[index], names[swap]] = [names[swap] as string, names[index] as string];
  }
}

/** Up to this many names are filtered and shuffled; longer lists use random draws. */
const FEW_NAMES = 24;
const TRIES_PER_NAME = 8;

/** Picks up to `count` random names that satisfy isWanted. */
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
