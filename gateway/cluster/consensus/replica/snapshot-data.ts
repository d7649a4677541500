import { MemberRegistry } from './member-registry.ts';

/** Yields a snapshot's data in chunks: the length of the member list, the member list, and the state machine's snapshot. */
export function* snapshotPieces(book: MemberRegistry, state: Iterable<Uint8Array>): Generator<Uint8Array> {
  const members = Buffer.from(book.toJson());
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32BE(members.length);
  yield length;
  yield members;
  yield* state;
}

export function joinSnapshot(book: MemberRegistry, state: Iterable<Uint8Array>): Uint8Array {
  return Buffer.concat([...snapshotPieces(book, state)]);
}

/** Throws RangeError or SyntaxError for invalid data. */
export function splitSnapshot(data: Uint8Array): { book: MemberRegistry; state: Uint8Array } {
  const bytes = new DataView(data.buffer, data.byteOffset, data.byteLength).getUint32(0);
  const members = new TextDecoder().decode(data.subarray(4, 4 + bytes));
  return { book: MemberRegistry.fromJson(members), state: data.subarray(4 + bytes) };
}
