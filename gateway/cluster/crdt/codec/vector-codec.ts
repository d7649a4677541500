import type { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { byReplica, type ReplicaId, type VersionVector } from '../core/version-vector.ts';

const REPLICAS_MAX = 4_096;
const REPLICA_BYTES_MAX = 192;
/** The format of a replica id: `site/gateway~incarnation`. */
const REPLICA = /^[A-Za-z0-9._-]{1,64}\/[A-Za-z0-9._-]{1,64}~[A-Za-z0-9]{1,32}$/;

function isReplicaId(text: string): boolean {
  return REPLICA.test(text);
}

export function writeVector(writer: ByteWriter, vector: VersionVector): void {
  writer.list([...vector].sort(byReplica), (out, [replica, counter]) => {
    out.text(replica);
    out.varint(counter);
  });
}

/** Reads a version vector. Throws unless its replica ids are sorted and unique. */
export function readVector(reader: ByteReader, fault: (detail: string) => Error): Map<ReplicaId, number> {
  const vector = new Map<ReplicaId, number>();
  const count = reader.varint(REPLICAS_MAX);
  let last = '';
  for (let i = 0; i < count; i++) {
    const replica = readReplica(reader, fault);
    if (replica <= last) throw fault('Replica ids are not sorted.');
    last = replica;
    vector.set(replica, reader.varint());
  }
  return vector;
}

export function readReplica(reader: ByteReader, fault: (detail: string) => Error): ReplicaId {
  const replica = reader.text(REPLICA_BYTES_MAX);
  if (!isReplicaId(replica)) throw fault('Invalid replica id.');
  return replica;
}
