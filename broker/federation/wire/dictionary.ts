import type { ByteWriter } from '../../../core/base/bytes/index.ts';
import type { BodyReader } from './body-reader.ts';
import { linkProtocolError } from './protocol.ts';

/**
 * Repeated strings (topics, names) cross a link once and then go by alias. Both ends number aliases in order of definition. A
 * reference is a varint:
 *
 *   0      literal text follows, without an alias
 *   1      literal text follows and gets the next alias
 *   n + 2  alias n
 *
 * Both ends have the same limits. At a limit the sender stops defining aliases and resets in its next frame.
 */
export const ALIASES_MAX = 65_536;
/** Total UTF-8 bytes per dictionary. */
const DICTIONARY_BYTES_MAX = 4 * 1024 * 1024;

const PLAIN = 0;
const DEFINES = 1;
const FIRST_ALIAS = 2;

export class DictionaryWriter {
  readonly #aliasesMax: number;
  readonly #aliases = new Map<string, number>();
  #bytes = 0;
  /** Whether a string did not fit since the last reset. */
  isFull = false;

  constructor(aliasesMax: number) {
    this.#aliasesMax = Math.min(aliasesMax, ALIASES_MAX);
  }

  reset(): void {
    this.#aliases.clear();
    this.#bytes = 0;
    this.isFull = false;
  }

  write(text: string, into: ByteWriter): void {
    const alias = this.#aliases.get(text);
    if (alias !== undefined) {
      into.varint(alias);
      return;
    }
    const bytes = Buffer.byteLength(text);
    const fits = this.#aliases.size < this.#aliasesMax && this.#bytes + bytes <= DICTIONARY_BYTES_MAX;
    into.byte(fits ? DEFINES : PLAIN);
    into.text(text);
    if (fits) {
      this.#aliases.set(text, FIRST_ALIAS + this.#aliases.size);
      this.#bytes += bytes;
    } else {
      this.isFull = true;
    }
  }
}

export class DictionaryReader {
  readonly #textBytesMax: number;
  readonly #check: (text: string) => void;
  #texts: string[] = [];
  #bytes = 0;

  /** `check` is called for each literal and throws LINK_PROTOCOL if it is invalid. */
  constructor(textBytesMax: number, check: (text: string) => void) {
    this.#textBytesMax = textBytesMax;
    this.#check = check;
  }

  reset(): void {
    this.#texts = [];
    this.#bytes = 0;
  }

  /** Throws LINK_PROTOCOL. */
  read(from: BodyReader): string {
    const reference = from.varint();
    if (reference >= FIRST_ALIAS) {
      const known = this.#texts[reference - FIRST_ALIAS];
      if (known === undefined) throw linkProtocolError(`Unknown alias ${reference - FIRST_ALIAS}.`);
      return known;
    }
    const text = from.text(this.#textBytesMax);
    this.#check(text);
    if (reference === DEFINES) {
      this.#bytes += Buffer.byteLength(text);
      if (this.#texts.length >= ALIASES_MAX || this.#bytes > DICTIONARY_BYTES_MAX)
        throw linkProtocolError('The alias dictionary exceeds its limit.');
      this.#texts.push(text);
    }
    return text;
  }
}
