import { crc32 } from 'node:zlib';
import { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { errnoOf, LatticeError } from '../../../../core/base/errors/index.ts';
import {
  isRefusedData,
  readProtectedFile,
  unknownMagicVersion,
  writeProtectedFile,
} from '../../../../core/base/files/index.ts';
import {
  readEntries,
  readFloor,
  readReplica,
  readVector,
  writeEntries,
  writeFloor,
  writeVector,
} from '../codec/index.ts';
import {
  byDot,
  type DeltaEntry,
  deltaEntry,
  type Floor,
  type ReplicaId,
  type State,
  siblingsOf,
  type VersionVector,
} from '../core/index.ts';

/*
 * A checkpoint file has a header, chunks of entries and a trailer, each framed with its length and CRC. It is written in slices
 * while the state changes. `vector` is the log's version at the start. Newer entries are omitted, and entries overwritten
 * meanwhile are missing, but the log has both changes, so checkpoint plus log reproduce the state.
 */

const MAGIC = 0x4c_53_43_31;
const FRAME_HEADER_BYTES = 8;
const FRAME_BYTES_MAX = 16 * 1024 * 1024;
/** Entries per slice before yielding to the event loop: a few ms of work. */
const SLICE_ENTRIES = 1_000;

export interface CheckpointHeader {
  replica: ReplicaId;
  /** The version vector of the checkpoint alone, before the log is replayed. */
  vector: VersionVector;
  /** The first log record that the checkpoint does not include. */
  logPosition: number;
}

export interface Checkpoint extends CheckpointHeader {
  /** Summary of the tombstones that were pruned. */
  floor: Floor;
  entries: DeltaEntry[];
  bytes: number;
}

/** Replaces the checkpoint file atomically and durably. Resolves with its size. */
export async function writeCheckpoint(
  path: string,
  state: State,
  header: CheckpointHeader,
  { turn, beforeEnd }: { turn: () => Promise<void>; beforeEnd: () => Promise<void> },
): Promise<number> {
  let bytes = 0;
  await writeProtectedFile(
    path,
    (async function* () {
      for await (const frame of frames(state, header, turn)) {
        bytes += frame.length;
        yield frame;
      }
      // Wait for concurrent writes to reach the log before the file is committed: the checkpoint lacks the entries they
      // overwrote.
      await beforeEnd();
    })(),
  );
  return bytes;
}

/** Undefined if there is none. Rejects with STATE_DAMAGED if it is corrupt. */
export async function readCheckpoint(path: string): Promise<Checkpoint | undefined> {
  try {
    const contents = await readProtectedFile(path);
    const bodies = [...cut(contents)];
    const header = readHeader(bodies[0]);
    const entries: DeltaEntry[] = [];
    for (const body of bodies.slice(1, -1)) {
      for (const entry of readEntries(new ByteReader(body, damaged), NOTHING, header.vector)) entries.push(entry);
    }
    if (bodies.length < 2) throw damaged('The trailer is missing.');
    const end = new ByteReader(bodies.at(-1) as Buffer, damaged);
    if (end.varint() !== bodies.length - 2) throw damaged('Frames are missing.');
    const floor = readFloor(end, damaged);
    end.expectEnd();
    return { ...header, floor, entries, bytes: contents.length };
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined;
    if (isRefusedData(error)) throw error;
    if (error instanceof LatticeError && error.code !== 'STATE_DAMAGED') throw damaged(error.message);
    throw error;
  }
}

export function unknownCheckpointFormat(file: Buffer): string | undefined {
  const [header] = cut(file);
  return header && unknownMagicVersion(new ByteReader(header, damaged).varint(), MAGIC);
}

const NOTHING: VersionVector = new Map();

export async function* frames(
  state: State,
  header: CheckpointHeader,
  turn: () => Promise<void>,
): AsyncGenerator<Buffer> {
  const writer = new ByteWriter();
  writer.varint(MAGIC);
  writer.text(header.replica);
  writeVector(writer, header.vector);
  writer.varint(header.logPosition);
  yield frame(writer.written());
  let chunks = 0;
  let slice: DeltaEntry[] = [];
  const chunk = (): Buffer => {
    chunks++;
    writer.reset();
    writeEntries(writer, slice.sort(byDot));
    slice = [];
    return frame(writer.written());
  };
  for (const collection of [...state.collections()]) {
    for (const doc of state.docs(collection)) {
      for (const first of doc.leaves()) {
        for (const entry of siblingsOf(first)) {
          if (entry.counter > (header.vector.get(entry.replica) ?? 0)) continue;
          // Omit the ids of concurrent values (`beside`): checkpoint entries are restored as they are, not merged.
          const copy = deltaEntry(entry);
          slice.push(copy.beside.length === 0 ? copy : { ...copy, beside: [] });
        }
      }
      if (slice.length < SLICE_ENTRIES) continue;
      yield chunk();
      await turn();
    }
  }
  if (slice.length > 0) yield chunk();
  // Write the summary of pruned tombstones last, so that it covers those pruned while the checkpoint was being written.
  writer.reset();
  writer.varint(chunks);
  writeFloor(writer, state.floor);
  yield frame(writer.written());
}

function frame(body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEADER_BYTES + body.length);
  bytes.writeUInt32BE(body.length, 0);
  bytes.writeUInt32BE(crc32(body), 4);
  body.copy(bytes, FRAME_HEADER_BYTES);
  return bytes;
}

function* cut(contents: Buffer): Generator<Buffer> {
  let at = 0;
  while (at < contents.length) {
    if (at + FRAME_HEADER_BYTES > contents.length) throw damaged('A frame is truncated.');
    const length = contents.readUInt32BE(at);
    const start = at + FRAME_HEADER_BYTES;
    if (length > FRAME_BYTES_MAX || start + length > contents.length) throw damaged('A frame is truncated.');
    const body = contents.subarray(start, start + length);
    if (crc32(body) !== contents.readUInt32BE(at + 4)) throw damaged(`Checksum mismatch in the frame at byte ${at}.`);
    yield body;
    at = start + length;
  }
}

function readHeader(body: Buffer | undefined): CheckpointHeader {
  const reader = new ByteReader(body ?? Buffer.alloc(0), damaged);
  if (reader.varint() !== MAGIC) throw damaged('Unknown format or version.');
  const header = {
    replica: readReplica(reader, damaged),
    vector: readVector(reader, damaged),
    logPosition: reader.varint(),
  };
  reader.expectEnd();
  return header;
}

function damaged(detail: string): LatticeError {
  return new LatticeError('STATE_DAMAGED', detail);
}
