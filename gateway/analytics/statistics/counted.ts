import { ByteWriter } from '../../../core/bytes/index.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import { readBytes } from './read-bytes.ts';

/** What a gateway has counted by now: it stands in the shared state beside the cells, and changes with them. */
export interface Counted {
  /** All that its buffer has below this position. */
  position: number;
  /** When the newest reading of each shard came that it has counted as its owner, ms by the wall time of the mesh; 0 without any. */
  throughMs: number[];
}

export const nothingCounted = (): Counted => ({ position: 0, throughMs: new Array(SHARD_COUNT).fill(0) });

export function encodeCounted({ position, throughMs }: Counted): Uint8Array {
  writer.reset();
  writer.varint(position);
  writer.list(throughMs, (to, ms) => to.varint(Math.floor(ms)));
  return Uint8Array.from(writer.written());
}

/** Undefined for what is none. */
export function decodeCounted(bytes: unknown): Counted | undefined {
  return readBytes(bytes, (reader) => {
    const counted = { position: reader.varint(), throughMs: reader.list((from) => from.varint()) };
    if (counted.throughMs.length !== SHARD_COUNT) throw new RangeError('Shard count mismatch.');
    return counted;
  });
}

const writer = new ByteWriter();
