import type { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';

const REGISTER_BITS = 12;
const REGISTERS = 2 ** REGISTER_BITS;
/** The hash bits that remain after the register index. */
const RANK_BITS = 32 - REGISTER_BITS;
/** The relative standard error. */
export const DISTINCT_ERROR = 1.04 / Math.sqrt(REGISTERS);

const FORMS = ['sparse', 'dense'] as const;

/**
 * Counts distinct names in at most 4 KiB (Flajolet, Fusy, Gandouet, Meunier 2007). The estimator is Ertl's (2017, "New
 * cardinality estimation algorithms for HyperLogLog sketches", algorithm 6), which needs no corrections for small and medium
 * counts.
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

  estimate(): number {
    const ranks = new Array<number>(RANK_BITS + 2).fill(0);
    for (const rank of this.#registers) ranks[rank] = (ranks[rank] as number) + 1;
    let sum = REGISTERS * tau(1 - (ranks[RANK_BITS + 1] as number) / REGISTERS);
    for (let rank = RANK_BITS; rank >= 1; rank--) sum = (sum + (ranks[rank] as number)) / 2;
    sum += REGISTERS * sigma((ranks[0] as number) / REGISTERS);
    return Math.round(REGISTERS ** 2 / (2 * Math.LN2 * sum));
  }

  /** Uses the sparse form while it is smaller than the dense one. */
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

  static decode(reader: ByteReader): HyperLogLog {
    const sketch = new HyperLogLog();
    if (reader.oneOf(FORMS) === 'dense') {
      sketch.#registers.set(reader.bytes(REGISTERS).map(asRank));
      return sketch;
    }
    let at = 0;
    reader.list((from) => {
      at += from.varint(REGISTERS);
      // Needs no bounds check, since a typed array ignores an out-of-range index.
      sketch.#registers[at] = asRank(from.byte());
    });
    return sketch;
  }
}

const asRank = (byte: number): number => Math.min(byte, RANK_BITS + 1);

/** The MurmurHash3 finalizer. */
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
