import type { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';

/** A quantile's relative error: 2 hPa of air pressure, or 0.04 °C of room temperature. */
export const RELATIVE_ERROR = 0.002;

const GAMMA = (1 + RELATIVE_ERROR) / (1 - RELATIVE_ERROR);
const LOG_GAMMA = Math.log(GAMMA);
/** Smaller magnitudes count as 0 and larger ones are clamped, which limits a sketch to 20,000 bins and 64 KiB. */
const MAGNITUDE_MIN = 1e-6;
const MAGNITUDE_MAX = 1e12;
const EXPONENT_BELOW = Math.ceil(Math.log(MAGNITUDE_MIN) / LOG_GAMMA) - 1;
const BIN_MAX = Math.ceil(Math.log(MAGNITUDE_MAX) / LOG_GAMMA) - EXPONENT_BELOW;
/** After this many values, bins near the latest value are counted in a 2 KiB array, which covers a factor of 2.8 either way. */
const NEAR = { afterValues: 256, bins: 512 };

/**
 * A mergeable quantile sketch with exponentially growing bins: Masson, Rim, Lee 2019, "DDSketch: a fast and fully-mergeable
 * quantile sketch with relative-error guarantees". Bin numbers grow with the value and have its sign.
 */
export class DdSketch {
  readonly #bins = new Map<number, number>();
  /** Counts for consecutive bins starting at `#nearFrom`, which are not yet merged into `#bins`. */
  #near: Uint32Array | undefined;
  #nearFrom = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(value: number): void {
    const bin = binOf(value);
    if (this.#near === undefined && this.#count >= NEAR.afterValues) {
      this.#near = new Uint32Array(NEAR.bins);
      this.#nearFrom = bin - NEAR.bins / 2;
    }
    const at = bin - this.#nearFrom;
    if (this.#near === undefined || at < 0 || at >= NEAR.bins) this.#addTo(bin, 1);
    else {
      (this.#near[at] as number)++;
      this.#count++;
    }
  }

  merge(other: DdSketch): void {
    for (const [bin, count] of other.#allBins()) this.#addTo(bin, count);
  }

  /** `part` is from 0 to 1. Undefined for an empty sketch. */
  quantile(part: number): number | undefined {
    if (this.#count === 0) return undefined;
    const rank = part * (this.#count - 1);
    let below = 0;
    let value = 0;
    for (const [bin, count] of this.#inOrder()) {
      value = middleOf(bin);
      below += count;
      if (below > rank) break;
    }
    return value;
  }

  encode(writer: ByteWriter): void {
    let before = -BIN_MAX;
    writer.list(this.#inOrder(), (to, [bin, count]) => {
      to.varint(bin - before);
      to.varint(count);
      before = bin;
    });
  }

  static decode(reader: ByteReader): DdSketch {
    const sketch = new DdSketch();
    let bin = -BIN_MAX;
    reader.list((from) => {
      bin += from.varint(2 * BIN_MAX);
      sketch.#addTo(Math.min(bin, BIN_MAX), from.varint());
    });
    return sketch;
  }

  #addTo(bin: number, count: number): void {
    this.#bins.set(bin, (this.#bins.get(bin) ?? 0) + count);
    this.#count += count;
  }

  #allBins(): ReadonlyMap<number, number> {
    for (const [at, count] of this.#near?.entries() ?? []) {
      const bin = this.#nearFrom + at;
      if (count > 0) this.#bins.set(bin, (this.#bins.get(bin) ?? 0) + count);
    }
    this.#near = undefined;
    return this.#bins;
  }

  #inOrder(): [bin: number, count: number][] {
    return [...this.#allBins()].sort(([one], [other]) => one - other);
  }
}

function binOf(value: number): number {
  const magnitude = Math.min(Math.abs(value), MAGNITUDE_MAX);
  if (magnitude < MAGNITUDE_MIN) return 0;
  const bin = (Math.ceil(Math.log(magnitude) / LOG_GAMMA) - EXPONENT_BELOW) | 0;
  return value < 0 ? -bin : bin;
}

/** The bin's representative value, with equal relative error to both bounds. */
function middleOf(bin: number): number {
  if (bin === 0) return 0;
  const magnitude = (2 * GAMMA ** (Math.abs(bin) + EXPONENT_BELOW)) / (GAMMA + 1);
  return bin < 0 ? -magnitude : magnitude;
}
