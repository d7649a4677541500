import { createHash, randomBytes } from 'node:crypto';

/** An injectable random source, so that a seed replays a run exactly. */
export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
  /** A uniform integer in [0, bound). */
  below(bound: number): number;
  /** Standard normal: mean 0, variance 1. */
  gaussian(): number;
  /** An independent named stream, so that a new consumer does not change the others' numbers. */
  fork(name: string): Random;
}

/**
 * A seeded stream: sfc32 (Chris Doty-Humphrey, PractRand), its state taken from SHA-256 of the seed.
 * The same seed gives the same numbers on every machine.
 */
export function seededRandom(seed: string | number): Random {
  return new SeededRandom(seed);
}

/** A class, because a simulated fleet has tens of thousands of these and closures took four times the memory. */
class SeededRandom implements Random {
  readonly #seed: string | number;
  // Kept as signed 32-bit integers, which V8 stores unboxed.
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;
  #spare: number | undefined;

  constructor(seed: string | number) {
    const digest = createHash('sha256').update(String(seed)).digest();
    this.#seed = seed;
    this.#a = digest.readInt32LE(0);
    this.#b = digest.readInt32LE(4);
    this.#c = digest.readInt32LE(8);
    for (let warmUp = 0; warmUp < 12; warmUp++) this.next();
  }

  next(): number {
    const b = this.#b;
    const c = this.#c;
    const sum = (this.#a + b + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = b ^ (b >>> 9);
    this.#b = (c + (c << 3)) | 0;
    this.#c = (((c << 21) | (c >>> 11)) + sum) | 0;
    return (sum >>> 0) / 4_294_967_296;
  }

  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }

  /** The Box-Muller transform yields two values; the second is saved for the next call. */
  gaussian(): number {
    const spare = this.#spare;
    if (spare !== undefined) {
      this.#spare = undefined;
      return spare;
    }
    const radius = Math.sqrt(-2 * Math.log(1 - this.next()));
    const angle = 2 * Math.PI * this.next();
    this.#spare = radius * Math.sin(angle);
    return radius * Math.cos(angle);
  }

  fork(name: string): Random {
    return new SeededRandom(`${this.#seed}/${name}`);
  }
}

/** Seeded from the system's entropy; for jitter and ids outside simulations. */
export function systemRandom(): Random {
  return seededRandom(randomBytes(16).toString('hex'));
}

/** Text for an identifier: `draws` random numbers below `limit`, each in the radix and padded to the same width. */
export function randomDigits(random: Random, draws: number, radix: number, limit = 2 ** 32): string {
  const width = (limit - 1).toString(radix).length;
  return Array.from({ length: draws }, () => random.below(limit).toString(radix).padStart(width, '0')).join('');
}
