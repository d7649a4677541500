/** cyrb53 (bryc, public domain). Fast, not cryptographic. */
export function hash53(text: string): [low: number, high: number] {
  let h1 = 0xdeadbeef;
  let h2 = 0x41c6ce57;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    h1 = Math.imul(h1 ^ unit, 2_654_435_761);
    h2 = Math.imul(h2 ^ unit, 1_597_334_677);
  }
  h1 = Math.imul(h1 ^ (h1 >>> 16), 2_246_822_507) ^ Math.imul(h2 ^ (h2 >>> 13), 3_266_489_909);
  h2 = Math.imul(h2 ^ (h2 >>> 16), 2_246_822_507) ^ Math.imul(h1 ^ (h1 >>> 13), 3_266_489_909);
  return [h1 >>> 0, h2 >>> 0];
}

const lanes = Buffer.alloc(8);

/** An incremental, order-independent hash of a set of strings. Callers must not add duplicates. */
export class SetHash {
  #xor = 0;
  #sum = 0;

  get hex(): string {
    lanes.writeUInt32BE(this.#xor, 0);
    lanes.writeUInt32BE(this.#sum, 4);
    return lanes.toString('hex');
  }

  add(text: string): void {
    const [low, high] = hash53(text);
    this.#xor = (this.#xor ^ low) >>> 0;
    this.#sum = (this.#sum + high) >>> 0;
  }

  remove(text: string): void {
    const [low, high] = hash53(text);
    this.#xor = (this.#xor ^ low) >>> 0;
    this.#sum = (this.#sum - high) >>> 0;
  }

  copy(): SetHash {
    const copy = new SetHash();
    copy.#xor = this.#xor;
    copy.#sum = this.#sum;
    return copy;
  }
}
