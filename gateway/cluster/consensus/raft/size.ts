import type { Entry } from './types.ts';

export const NO_LIMIT = Number.POSITIVE_INFINITY;

/** Bytes of an unsigned integer as a protobuf varint: seven bits in a byte. */
function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 128; rest /= 128) bytes++;
  return bytes;
}

/** An entry's size in raftpb encoding. All size limits use this measure, whatever the wire format, so that they behave as in etcd. */
export function entryBytes(entry: Entry): number {
  const dataBytes = entry.data.length;
  // The 4 bytes are three protobuf field tags and the entry type. An empty data field is omitted.
  const headBytes = 4 + varintBytes(entry.term) + varintBytes(entry.index);
  return dataBytes === 0 ? headBytes : headBytes + 1 + varintBytes(dataBytes) + dataBytes;
}

export function entriesBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let at = 0; at < entries.length; at++) bytes += entryBytes(entries[at]!);
  return bytes;
}

/** Size of the data alone. Used to account for proposals, since it does not depend on term or index. */
export function payloadBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let at = 0; at < entries.length; at++) bytes += entries[at]!.data.length;
  return bytes;
}

/** How many of entries[from, to) fit in bytesMax. At least one, or an oversized entry would block the log forever. */
export function countWithin(entries: readonly Entry[], from: number, to: number, bytesMax: number): number {
  if (bytesMax === NO_LIMIT || to - from <= 1) return to - from;
  let bytes = entryBytes(entries[from]!);
  for (let at = from + 1; at < to; at++) {
    bytes += entryBytes(entries[at]!);
    if (bytes > bytesMax) return at - from;
  }
  return to - from;
}
