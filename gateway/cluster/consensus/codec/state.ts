import { type ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import type { ConfState, NodeId, SnapshotMetadata } from '../raft/types.ts';
import { decodeWhole } from './fault.ts';

export function encodeSnapshotMetadata(metadata: SnapshotMetadata): Buffer {
  const writer = new ByteWriter();
  writeSnapshotMetadata(writer, metadata);
  return writer.written();
}

/** Throws PEER_FRAME_INVALID. */
export function decodeSnapshotMetadata(bytes: Uint8Array): SnapshotMetadata {
  return decodeWhole(bytes, readSnapshotMetadata);
}

export function writeSnapshotMetadata(writer: ByteWriter, { confState, index, term }: SnapshotMetadata): void {
  writer.varint(index);
  writer.varint(term);
  writeConfState(writer, confState);
}

/** Throws the error that `reader` was configured with if the bytes are malformed or truncated. */
export function readSnapshotMetadata(reader: ByteReader): SnapshotMetadata {
  const index = reader.varint();
  const term = reader.varint();
  return { confState: readConfState(reader), index, term };
}

function writeConfState(writer: ByteWriter, confState: ConfState): void {
  writer.byte(confState.autoLeave ? 1 : 0);
  writeIds(writer, confState.voters);
  writeIds(writer, confState.learners);
  writeIds(writer, confState.votersOutgoing);
  writeIds(writer, confState.learnersNext);
}

function readConfState(reader: ByteReader): ConfState {
  const autoLeave = reader.flag();
  const voters = readIds(reader);
  const learners = readIds(reader);
  const votersOutgoing = readIds(reader);
  return { voters, learners, votersOutgoing, learnersNext: readIds(reader), autoLeave };
}

function writeIds(writer: ByteWriter, ids: readonly NodeId[]): void {
  writer.list(ids, (_, id) => writer.varint(id));
}

function readIds(reader: ByteReader): NodeId[] {
  return reader.list(() => reader.varint());
}
