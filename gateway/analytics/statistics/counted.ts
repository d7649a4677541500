import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import { readBytes } from './read-bytes.ts';

/** How far a gateway has counted readings into the statistics. It is saved in the CRDT state atomically with the counts. */
export interface Counted {
  /** All buffer records below this position are counted. */
  position: number;
  /** By shard: the receive time (mesh time) of the newest reading that this gateway counted as owner, or 0. */
  throughMs: number[];
}

export const nothingCounted = (): Counted => ({ position: 0, throughMs: new Array(SHARD_COUNT).fill(0) });

export function encodeCounted({ position, throughMs }: Counted): Uint8Array {
  writer.reset();
  writer.varint(position);
  writer.list(throughMs, (to, ms) => to.varint(Math.floor(ms)));
  return Uint8Array.from(writer.written());
}

/** Undefined for invalid bytes. */
export function decodeCounted(bytes: unknown): Counted | undefined {
  return readBytes(bytes, (reader) => {
    const counted = { position: reader.varint(), throughMs: reader.list((from) => from.varint()) };
    if (counted.throughMs.length !== SHARD_COUNT) throw new RangeError('Shard count mismatch.');
    return counted;
  });
}

const writer = new ByteWriter();
