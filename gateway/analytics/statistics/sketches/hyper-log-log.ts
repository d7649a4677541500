import type { ByteReader, ByteWriter } from '../../../../core/bytes/index.ts';

const REGISTER_BITS = 12;
const REGISTERS = 2 ** REGISTER_BITS;
/** Bits of a hash behind those that choose the register. */
const RANK_BITS = 32 - REGISTER_BITS;
/** One standard deviation, as a part of the number. */
export const DISTINCT_ERROR = 1.04 / Math.sqrt(REGISTERS);

const FORMS = ['sparse', 'dense'] as const;

/**
 * How many different names there were, in 4 KiB at most: each register keeps the longest run of zeros that a hash had. Flajolet, Fusy,
 * Gandouet, Meunier 2007. The estimate is Ertl's (2017, "New cardinality estimation algorithms for HyperLogLog sketches", algorithm 6),
 * which needs no corrections for small and middle numbers.
 */
export class HyperLogLog {
  readonly #registers = new Uint8Array(REGISTERS);

  /** `hash`: 32 bits. */
  add(hash: number): void {
    const mixed = mix(hash);
    const register = mixed & (REGISTERS - 1);
    const rank = Math.min(Math.clz32(mixed >>> REGISTER_BITS) - REGISTER_BITS, RANK_BITS) + 1;
    if (rank > (this.#registers[register] as number)) this.#registers[register] = rank;
  }

  merge(other: HyperLogLog): void {
    for (let at = 0; at < REGISTERS; at++) {
      const rank = other.#registers[at] as number;
      if (rank > (this.#registers[at] as number)) this.#registers[at] = rank;
    }
  }

  /** A whole number. */
  estimate(): number {
    const ranks = new Array<number>(RANK_BITS + 2).fill(0);
    for (const rank of this.#registers) ranks[rank] = (ranks[rank] as number) + 1;
    let sum = REGISTERS * tau(1 - (ranks[RANK_BITS + 1] as number) / REGISTERS);
    for (let rank = RANK_BITS; rank >= 1; rank--) sum = (sum + (ranks[rank] as number)) / 2;
    sum += REGISTERS * sigma((ranks[0] as number) / REGISTERS);
    return Math.round(REGISTERS ** 2 / (2 * Math.LN2 * sum));
  }

  /** The registers that are set, while these take less than all. */
  encode(writer: ByteWriter): void {
    const set: number[] = [];
    for (let at = 0; at < REGISTERS; at++) if (this.#registers[at] !== 0) set.push(at);
    if (set.length * 3 > REGISTERS) {
      writer.byte(FORMS.indexOf('dense'));
      writer.bytes(this.#registers);
      return;
    }
    writer.byte(FORMS.indexOf('sparse'));
    let before = 0;
    writer.list(set, (to, at) => {
      to.varint(at - before);
      to.byte(this.#registers[at] as number);
      before = at;
    });
  }

  /** Throws what the reader throws. */
  static decode(reader: ByteReader): HyperLogLog {
    const sketch = new HyperLogLog();
    if (reader.oneOf(FORMS) === 'dense') {
      sketch.#registers.set(reader.bytes(REGISTERS).map(asRank));
      return sketch;
    }
    let at = 0;
    reader.list((from) => {
      at += from.varint(REGISTERS);
      // Beyond the last it falls on nothing.
      sketch.#registers[at] = asRank(from.byte());
    });
    return sketch;
  }
}

const asRank = (byte: number): number => Math.min(byte, RANK_BITS + 1);

/** Spreads every bit of a hash over all others (the finalizer of MurmurHash3). */
function mix(hash: number): number {
  let mixed = hash ^ (hash >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function sigma(part: number): number {
  if (part === 1) return Number.POSITIVE_INFINITY;
  let [power, factor, sum, before] = [part, 1, part, Number.NaN];
  while (sum !== before) {
    before = sum;
    power *= power;
    sum += power * factor;
    factor *= 2;
  }
  return sum;
}

function tau(part: number): number {
  if (part === 0 || part === 1) return 0;
  let [root, factor, sum, before] = [part, 1, 1 - part, Number.NaN];
  while (sum !== before) {
    before = sum;
    root = Math.sqrt(root);
    factor /= 2;
    sum -= (1 - root) ** 2 * factor;
  }
  return sum / 3;
}
