import { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { unknownVersion } from '../../../../core/base/files/index.ts';
import { HLC_COUNTS } from '../../../../core/base/time/index.ts';
import { migrateEntry } from '../../../../migrations/shared-state.ts';
import type { Delta, DeltaEntry } from '../core/delta.ts';
import { isLeafName, NAME_BYTES_MAX } from '../core/path.ts';
import { covers, type Dot, dominates, type ReplicaId, type VersionVector } from '../core/version-vector.ts';
import { readFloor, writeFloor } from './floor-codec.ts';
import { readValue, UNKNOWN_VALUE_KIND, unzigzag, writeValue, zigzag } from './value-codec.ts';
import { readReplica, readVector, writeVector } from './vector-codec.ts';

/*
 * Binary encoding of a delta: its vectors, the names, and then one column per entry field. Entries are sorted by (replica,
 * counter), so counters and timestamps encode as small differences, and documents are numbered by first appearance. The encoding
 * is deterministic, also for a whole state, which is a delta from the empty vector.
 */

const VERSION = 1;
const ENTRIES_MAX = 4_000_000;

/** Assigns numbers to document, field and replica names in order of first appearance. */
class Numbering {
  readonly names: string[] = [];
  readonly #numbers = new Map<string, number>();

  of(name: string): number {
    return this.#numbers.getOrInsertComputed(name, () => this.names.push(name) - 1);
  }
}

export function encodeDelta(delta: Delta): Buffer {
  const writer = new ByteWriter();
  writer.byte(VERSION);
  writeDelta(writer, delta);
  return Buffer.from(writer.written());
}

/** Describes what this version cannot read in a logged delta. Corruption is not reported here, since peers repair it. */
export function unknownDeltaFormat(bytes: Buffer): string | undefined {
  try {
    decodeDelta(bytes);
  } catch (error) {
    if (messageOf(error).includes(UNKNOWN_VALUE_KIND)) return 'a value of unknown kind';
  }
  return unknownVersion(bytes[0], [VERSION]);
}

/** Throws STATE_DELTA_INVALID for a malformed or inconsistent delta. */
export function decodeDelta(bytes: Buffer): Delta {
  const reader = new ByteReader(bytes, fault);
  if (reader.byte() !== VERSION) throw fault('Unsupported format version.');
  const delta = readDelta(reader);
  reader.expectEnd();
  return delta;
}

export function writeDelta(writer: ByteWriter, { from, to, floor, entries }: Delta): void {
  writeVector(writer, from);
  writeVector(writer, to);
  writeFloor(writer, floor);
  writeEntries(writer, entries);
}

export function readDelta(reader: ByteReader): Delta {
  const from = readVector(reader, fault);
  const to = readVector(reader, fault);
  for (const [replica, counter] of from) {
    if (counter > (to.get(replica) ?? 0)) throw fault('The end version precedes the start version.');
  }
  const floor = readFloor(reader, fault);
  if (!dominates(to, floor.vector)) throw fault("The tombstone floor is beyond the sender's version vector.");
  return { from, to, floor, entries: readEntries(reader, from, to) };
}

export function writeEntries(writer: ByteWriter, entries: readonly DeltaEntry[]): void {
  const replicas = new Numbering();
  const collections = new Numbering();
  const leaves = new Numbering();
  const docs = new Map<string, Map<string, number>>();
  const docNames: DeltaEntry[] = [];
  const docNumbers = entries.map((entry) => {
    const keys = docs.getOrInsertComputed(entry.collection, () => new Map());
    return keys.getOrInsertComputed(entry.key, () => docNames.push(entry) - 1);
  });
  for (const entry of entries) {
    replicas.of(entry.replica);
    leaves.of(entry.leaf);
    collections.of(entry.collection);
    for (const { replica } of entry.beside) replicas.of(replica);
  }
  writer.list(replicas.names, (out, name) => out.text(name));
  writer.list(collections.names, (out, name) => out.text(name));
  writer.list(leaves.names, (out, name) => out.text(name));
  writer.list(docNames, (out, { collection, key }) => {
    out.varint(collections.of(collection));
    out.text(key);
  });
  writer.varint(entries.length);
  let lastDoc = 0;
  for (const number of docNumbers) {
    writer.varint(zigzag(number - lastDoc));
    lastDoc = number;
  }
  for (const { leaf } of entries) writer.varint(leaves.of(leaf));
  for (const { replica } of entries) writer.varint(replicas.of(replica));
  const lastCounters = new Map<ReplicaId, number>();
  for (const { replica, counter } of entries) {
    writer.varint(counter - (lastCounters.get(replica) ?? 0));
    lastCounters.set(replica, counter);
  }
  let lastTicks = 0;
  for (const { stampMs } of entries) {
    const ticks = stampMs * HLC_COUNTS;
    writer.varint(zigzag(ticks - lastTicks));
    lastTicks = ticks;
  }
  writeSparse(
    writer,
    entries,
    ({ epoch }) => epoch > 0,
    (out, { epoch }) => out.varint(epoch),
  );
  writeSparse(
    writer,
    entries,
    ({ beside }) => beside.length > 0,
    (out, { beside }) =>
      out.list(beside, (inner, { replica, counter }) => {
        inner.varint(replicas.of(replica));
        inner.varint(counter);
      }),
  );
  const values = new ByteWriter();
  for (const { value } of entries) writer.byte(writeValue(values, value));
  writer.bytes(values.written());
}

/** Reads a delta's entries, whose write counters must be above version `from` and at most version `to`. */
export function readEntries(reader: ByteReader, from: VersionVector, to: VersionVector): DeltaEntry[] {
  const replicas = reader.list(() => readReplica(reader, fault));
  const collections = reader.list(() => reader.text(NAME_BYTES_MAX));
  const leaves = reader.list(() => reader.text(NAME_BYTES_MAX));
  if (!leaves.every(isLeafName)) throw fault('Unknown leaf type.');
  const docs = reader.list(() => ({ collection: at(collections, reader.varint()), key: reader.text(NAME_BYTES_MAX) }));
  const count = reader.varint(ENTRIES_MAX);
  const column = <T>(read: () => T): T[] => {
    const items: T[] = [];
    for (let i = 0; i < count; i++) items.push(read());
    return items;
  };
  let lastDoc = 0;
  const docColumn = column(() => {
    lastDoc += unzigzag(reader.varint());
    return at(docs, lastDoc);
  });
  const leafColumn = column(() => at(leaves, reader.varint()));
  const replicaColumn = column(() => at(replicas, reader.varint()));
  const lastCounters = new Map<ReplicaId, number>();
  const counters = replicaColumn.map((replica) => {
    const step = reader.varint();
    const counter = (lastCounters.get(replica) ?? 0) + step;
    if (step === 0 || counter <= (from.get(replica) ?? 0) || counter > (to.get(replica) ?? 0)) {
      throw fault("A write is outside the delta's version range.");
    }
    lastCounters.set(replica, counter);
    return counter;
  });
  let lastTicks = 0;
  const stamps = column(() => {
    lastTicks += unzigzag(reader.varint());
    if (lastTicks < 0) throw fault('Negative timestamp.');
    return lastTicks / HLC_COUNTS;
  });
  const epochs = readSparse(reader, count, () => reader.varint());
  const besides = readSparse(reader, count, () =>
    reader.list((): Dot => {
      const dot = { replica: at(replicas, reader.varint()), counter: reader.varint() };
      if (dot.counter === 0 || !covers(to, dot)) throw fault("A dot is outside the sender's version vector.");
      return dot;
    }),
  );
  const tags = column(() => reader.byte());
  return tags.map((tag, i) => {
    const doc = docColumn[i] as { collection: string; key: string };
    return migrateEntry({
      collection: doc.collection,
      key: doc.key,
      leaf: leafColumn[i] as string,
      replica: replicaColumn[i] as ReplicaId,
      counter: counters[i] as number,
      stampMs: stamps[i] as number,
      epoch: epochs.get(i) ?? 0,
      value: readValue(reader, tag, fault),
      beside: besides.get(i) ?? NONE,
    });
  });
}

const NONE: readonly Dot[] = [];

/** Writes a field that few entries have, as pairs of the gap since the previous such entry and the value. */
function writeSparse(
  writer: ByteWriter,
  entries: readonly DeltaEntry[],
  has: (entry: DeltaEntry) => boolean,
  write: (writer: ByteWriter, entry: DeltaEntry) => void,
): void {
  const places: number[] = [];
  entries.forEach((entry, place) => {
    if (has(entry)) places.push(place);
  });
  let next = 0;
  writer.list(places, (out, place) => {
    out.varint(place - next);
    next = place + 1;
    write(out, entries[place] as DeltaEntry);
  });
}

function readSparse<T>(reader: ByteReader, count: number, read: () => T): Map<number, T> {
  const fields = new Map<number, T>();
  let next = 0;
  reader.list(() => {
    const place = next + reader.varint();
    if (place >= count) throw fault('A field refers to a missing entry.');
    fields.set(place, read());
    next = place + 1;
  });
  return fields;
}

function at<T>(items: readonly T[], place: number): T {
  const item = items[place];
  if (item === undefined) throw fault('Table index out of range.');
  return item;
}

function fault(detail: string): LatticeError {
  return new LatticeError('STATE_DELTA_INVALID', detail);
}
