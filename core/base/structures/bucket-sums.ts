const FANOUT = 64;

/** A two-level hash tree for anti-entropy: 64 groups of 64 buckets, each with a sum of hashes as two 32-bit halves. */
export class BucketSums {
  static readonly FANOUT = FANOUT;
  readonly #sums = new Uint32Array(2 * FANOUT * FANOUT);
  readonly #groupSums = new Uint32Array(2 * FANOUT);

  groups(): Buffer {
    return bytesOf(this.#groupSums);
  }

  bucketsOf(group: number): Buffer {
    return bytesOf(this.#sums.subarray(2 * FANOUT * group, 2 * FANOUT * (group + 1)));
  }

  protected addToBucket(bucket: number, low: number, high: number): void {
    addTo(this.#sums, bucket, low, high);
    addTo(this.#groupSums, Math.floor(bucket / FANOUT), low, high);
  }
}

/** Uint32Array takes sums modulo 2^32. */
function addTo(sums: Uint32Array, at: number, low: number, high: number): void {
  sums[2 * at] = (sums[2 * at] as number) + low;
  sums[2 * at + 1] = (sums[2 * at + 1] as number) + high;
}

function bytesOf(sums: Uint32Array): Buffer {
  const bytes = Buffer.allocUnsafe(4 * sums.length);
  sums.forEach((sum, i) => {
    bytes.writeUInt32BE(sum, 4 * i);
  });
  return bytes;
}
