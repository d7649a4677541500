import type { SectionReader, SectionWriter } from './words.ts';

/*
 * Frame-of-reference bit packing (Goldstein et al. 1998): each block stores its minimum and packs the offsets from it in as few
 * bits as possible. A spike widens only its own block.
 */
const BLOCK = 256;
const BITS_PER_WORD = 32;
const TWO_POW_32 = 4_294_967_296;

function bitsFor(greatest: number): number {
  if (greatest < TWO_POW_32) return BITS_PER_WORD - Math.clz32(greatest);
  return 2 * BITS_PER_WORD - Math.clz32(Math.floor(greatest / TWO_POW_32));
}

/** The size that packIntegers would write, excluding block headers. */
export function packedBytes(values: Float64Array, count: number): number {
  let bits = 0;
  for (let start = 0; start < count; start += BLOCK) {
    const end = Math.min(start + BLOCK, count);
    let least = values[start] as number;
    let greatest = least;
    for (let at = start + 1; at < end; at++) {
      const value = values[at] as number;
      if (value < least) least = value;
      else if (value > greatest) greatest = value;
    }
    bits += bitsFor(greatest - least) * (end - start);
  }
  return bits / 8;
}

/** Bit-packs integers in blocks. The difference of any two values must be below 2^53. */
export function packIntegers(into: SectionWriter, values: Float64Array, count: number): void {
  const blocks = Math.ceil(count / BLOCK);
  const leasts = new Float64Array(blocks);
  const widths = new Uint32Array(blocks);
  for (let block = 0; block < blocks; block++) {
    const start = block * BLOCK;
    const end = Math.min(start + BLOCK, count);
    let least = values[start] as number;
    let greatest = least;
    for (let at = start + 1; at < end; at++) {
      const value = values[at] as number;
      if (value < least) least = value;
      else if (value > greatest) greatest = value;
    }
    leasts[block] = least;
    widths[block] = bitsFor(greatest - least);
  }
  into.f64(blocks).set(leasts);
  const widthWords = into.u32(Math.ceil(blocks / 4));
  let total = 0;
  for (let block = 0; block < blocks; block++) {
    const width = widths[block] as number;
    widthWords[block >> 2] = (widthWords[block >> 2] as number) | (width << ((block & 3) * 8));
    total += wordsOf(width, Math.min(BLOCK, count - block * BLOCK));
  }
  const words = into.u32(total);
  let word = 0;
  for (let block = 0; block < blocks; block++) {
    const start = block * BLOCK;
    const length = Math.min(BLOCK, count - start);
    const width = widths[block] as number;
    packBlock(words, word, values, start, length, leasts[block] as number, width);
    word += wordsOf(width, length);
  }
}

export function unpackIntegers(from: SectionReader, into: Float64Array, count: number): void {
  const blocks = Math.ceil(count / BLOCK);
  const leasts = from.f64(blocks);
  const widthWords = from.u32(Math.ceil(blocks / 4));
  let total = 0;
  for (let block = 0; block < blocks; block++) {
    total += wordsOf(widthAt(widthWords, block), Math.min(BLOCK, count - block * BLOCK));
  }
  const words = from.u32(total);
  let word = 0;
  for (let block = 0; block < blocks; block++) {
    const start = block * BLOCK;
    const length = Math.min(BLOCK, count - start);
    const width = widthAt(widthWords, block);
    const least = leasts[block] as number;
    if (width === 0) into.fill(least, start, start + length);
    else unpackBlock(words, word, into, start, length, least, width);
    word += wordsOf(width, length);
  }
}

function widthAt(widthWords: Uint32Array, block: number): number {
  return ((widthWords[block >> 2] as number) >>> ((block & 3) * 8)) & 0xff;
}

/** Above 32 bits, a block stores one word per value, followed by the remaining bits packed. */
function wordsOf(width: number, length: number): number {
  if (width <= BITS_PER_WORD) return Math.ceil((width * length) / BITS_PER_WORD);
  return length + Math.ceil(((width - BITS_PER_WORD) * length) / BITS_PER_WORD);
}

function packBlock(
  words: Uint32Array,
  word: number,
  values: Float64Array,
  start: number,
  length: number,
  least: number,
  width: number,
): void {
  if (width === 0) return;
  const isWide = width > BITS_PER_WORD;
  const bits = isWide ? width - BITS_PER_WORD : width;
  const packedFrom = isWide ? word + length : word;
  let bit = 0;
  for (let index = 0; index < length; index++) {
    const above = (values[start + index] as number) - least;
    let part = above;
    if (isWide) {
      words[word + index] = above >>> 0;
      part = Math.floor(above / TWO_POW_32);
    }
    const at = packedFrom + (bit >>> 5);
    const shift = bit & 31;
    words[at] = (words[at] as number) | (part << shift);
    if (shift + bits > BITS_PER_WORD) words[at + 1] = part >>> (BITS_PER_WORD - shift);
    bit += bits;
  }
}

function unpackBlock(
  words: Uint32Array,
  word: number,
  into: Float64Array,
  start: number,
  length: number,
  least: number,
  width: number,
): void {
  const isWide = width > BITS_PER_WORD;
  const bits = isWide ? width - BITS_PER_WORD : width;
  const mask = bits === BITS_PER_WORD ? 0xffff_ffff : (1 << bits) - 1;
  let at = isWide ? word + length : word;
  let shift = 0;
  for (let index = 0; index < length; index++) {
    let part = (words[at] as number) >>> shift;
    const next = shift + bits;
    if (next > BITS_PER_WORD) part |= (words[at + 1] as number) << (BITS_PER_WORD - shift);
    if (next >= BITS_PER_WORD) at++;
    shift = next & 31;
    into[start + index] = least + ((part & mask) >>> 0);
  }
  if (!isWide) return;
  for (let index = 0; index < length; index++) {
    const high = (into[start + index] as number) - least;
    into[start + index] = least + high * TWO_POW_32 + (words[word + index] as number);
  }
}
