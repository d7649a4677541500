import { ByteWriter } from '../../base/bytes/index.ts';

const USER_PROPERTY = 0x26;

/** One of Lattice's own MQTT 5 user properties, in its wire encoding. Names and values are ASCII. */
export class UserProperty {
  readonly name: string;
  readonly #prefix: Buffer;

  constructor(name: string) {
    this.name = name;
    this.#prefix = Buffer.from([USER_PROPERTY, 0, name.length, ...Buffer.from(name)]);
  }

  encode(value: string): Buffer {
    const writer = new ByteWriter();
    writer.bytes(this.#prefix);
    writer.prefixedText(2, value);
    return writer.written();
  }

  /** The last occurrence among encoded properties, with its byte range. */
  find(properties: Buffer): { start: number; end: number; value: string } | undefined {
    const start = properties.lastIndexOf(this.#prefix);
    const at = start + this.#prefix.length + 2;
    if (start < 0 || at > properties.length) return undefined;
    const end = at + properties.readUInt16BE(at - 2);
    return end > properties.length ? undefined : { start, end, value: properties.toString('latin1', at, end) };
  }
}
