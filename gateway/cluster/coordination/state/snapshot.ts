import { crc32 } from 'node:zlib';
import { asBuffer } from '../../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { jsonFields, unknownKind, unknownVersion } from '../../../../core/base/files/index.ts';
import type { KeyValue } from '../../../../core/protocol/kv-store.ts';
import type { ClientRecord } from './applied-requests.ts';
import type { HeldLease } from './leases.ts';

/*
 * A snapshot is JSON lines, so that it can be streamed and inspected by hand:
 *
 *   {"format":"lattice-coordination","version":1,...}   header with the revisions
 *   [key, value, createRevision, modRevision, version, leaseId]   keys unchanged since the compacted revision
 *   [[key, ...], ...]   the changes of each later revision
 *   [id, ttlMs, renewals]   leases, in grant order
 *   [client, highest, [[sequence, index, result], ...]]   applied requests, least recently active client first
 *   CRC-32 of all the above, 8 hexadecimal digits
 *
 * The same state gives the same bytes on every member.
 */
const FORMAT = 'lattice-coordination';
const VERSION = 1;
const PIECE_CHARS = 65_536;
const CRC_BYTES = 9;

type ChangeTuple = [string, string, number, number, number, string];

export interface SnapshotHeader {
  index: number;
  outcomeHash: number;
  revision: number;
  compactedRevision: number;
}

export interface SnapshotContents {
  settled: Iterable<KeyValue>;
  history: Iterable<readonly KeyValue[]>;
  leases: Iterable<HeldLease>;
  /** The deduplication state: one ClientRecord per client, as JSON. */
  clients: Iterable<string>;
}

/** Yields the snapshot in chunks of about 64 KiB. `contents` must not change until the last one is read. */
export function* snapshotPieces(header: SnapshotHeader, contents: SnapshotContents): Generator<Uint8Array> {
  let crc = 0;
  for (const piece of pieces(header, contents)) {
    crc = crc32(piece, crc);
    yield piece;
  }
  yield Buffer.from(`${crc.toString(16).padStart(8, '0')}\n`);
}

function* pieces(header: SnapshotHeader, contents: SnapshotContents): Generator<Buffer> {
  let text = '';
  for (const line of lines(header, contents)) {
    text += `${line}\n`;
    if (text.length < PIECE_CHARS) continue;
    yield Buffer.from(text);
    text = '';
  }
  if (text !== '') yield Buffer.from(text);
}

function* lines(header: SnapshotHeader, { settled, history, leases, clients }: SnapshotContents): Generator<string> {
  yield JSON.stringify({ format: FORMAT, version: VERSION, ...header });
  for (const keyValue of settled) yield JSON.stringify(toTuple(keyValue));
  yield 'null';
  for (const changes of history) yield JSON.stringify(changes.map(toTuple));
  yield 'null';
  for (const { id, ttlMs, renewals } of leases) yield JSON.stringify([id, ttlMs, renewals]);
  yield 'null';
  yield* clients;
}

export function unknownSnapshotFormat(snapshot: Buffer): string | undefined {
  const { format, version } = jsonFields(snapshot.subarray(0, snapshot.indexOf('\n')));
  return unknownKind(format, [FORMAT]) ?? unknownVersion(version, [VERSION]);
}

/** Throws RAFT_STORAGE_DAMAGED if the snapshot is corrupt or has an unknown version. */
export function readSnapshot(bytes: Uint8Array): SnapshotHeader & {
  settled: KeyValue[];
  history: KeyValue[][];
  leases: HeldLease[];
  clients: ClientRecord[];
} {
  const buffer = asBuffer(bytes);
  const body = buffer.subarray(0, Math.max(0, buffer.length - CRC_BYTES));
  const expected = buffer.toString('latin1', body.length);
  if (expected !== `${crc32(body).toString(16).padStart(8, '0')}\n`) {
    throw new LatticeError('RAFT_STORAGE_DAMAGED', `A snapshot of ${buffer.length} bytes does not match its checksum.`);
  }
  const lineReader = readLines(body);
  const header = lineReader.next().value as SnapshotHeader & { format: string; version: number };
  if (header.format !== FORMAT || header.version !== VERSION) {
    throw new LatticeError(
      'RAFT_STORAGE_DAMAGED',
      `A snapshot is ${header.format} ${header.version}, not ${FORMAT} ${VERSION}.`,
    );
  }
  const { index, outcomeHash, revision, compactedRevision } = header;
  return {
    index,
    outcomeHash,
    revision,
    compactedRevision,
    settled: section<ChangeTuple>(lineReader).map(fromTuple),
    history: section<ChangeTuple[]>(lineReader).map((changes) => changes.map(fromTuple)),
    leases: section<[string, number, number]>(lineReader).map(([id, ttlMs, renewals]) => ({ id, ttlMs, renewals })),
    clients: section<ClientRecord>(lineReader),
  };
}

/** Reads lines up to the next null or the end. They are not validated, since the checksum matched. */
function section<Line>(lineReader: Iterator<unknown>): Line[] {
  const found: Line[] = [];
  for (let next = lineReader.next(); !next.done && next.value !== null; next = lineReader.next()) {
    found.push(next.value as Line);
  }
  return found;
}

function* readLines(body: Buffer): Generator<unknown> {
  for (let from = 0; from < body.length;) {
    const end = body.indexOf(0x0a, from);
    yield JSON.parse(body.toString('utf8', from, end));
    from = end + 1;
  }
}

function toTuple({ key, value, createRevision, modRevision, version, leaseId }: KeyValue): ChangeTuple {
  return [key, value, createRevision, modRevision, version, leaseId];
}

function fromTuple([key, value, createRevision, modRevision, version, leaseId]: ChangeTuple): KeyValue {
  return { key, value, createRevision, modRevision, version, leaseId };
}
