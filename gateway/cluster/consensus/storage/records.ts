import { asBuffer, ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type FormatCheck, unknownVersion } from '../../../../core/base/files/index.ts';
import { readEntry, writeEntry } from '../codec/index.ts';
import type { Entry, HardState } from '../raft/index.ts';

export interface LogRecord {
  hardState: HardState;
  /** A snapshot up to this index replaced the log, before `entries` were appended. */
  resetTo: number | undefined;
  entries: Entry[];
}

const VERSION = 1;
const HAS_RESET = 1;

const writer = new ByteWriter();

export function encodeRecord({ hardState, resetTo, entries }: LogRecord): Buffer {
  writer.reset();
  writer.byte(VERSION);
  writer.byte(resetTo === undefined ? 0 : HAS_RESET);
  writer.varint(hardState.term);
  writer.varint(hardState.vote);
  writer.varint(hardState.commit);
  if (resetTo !== undefined) writer.varint(resetTo);
  writer.list(entries, writeEntry);
  return writer.copy();
}

/** Throws RAFT_STORAGE_DAMAGED. */
export function decodeRecord(bytes: Uint8Array): LogRecord {
  const reader = new ByteReader(asBuffer(bytes), damaged);
  const version = reader.byte();
  if (version !== VERSION)
    throw damaged(`a record has version ${version}, which this version of Lattice does not read`);
  const flags = reader.byte();
  const hardState = { term: reader.varint(), vote: reader.varint(), commit: reader.varint() };
  const resetTo = (flags & HAS_RESET) === 0 ? undefined : reader.varint();
  const count = reader.varint();
  const entries: Entry[] = [];
  for (let nth = 0; nth < count; nth++) entries.push(readEntry(reader));
  reader.expectEnd();
  return { hardState, resetTo, entries };
}

/** Describes what this version cannot read in a log record or its commands; undefined if the format is known. */
export function unknownRecordFormat(record: Buffer, checkCommand: FormatCheck): string | undefined {
  if (record[0] !== VERSION) return unknownVersion(record[0], [VERSION]);
  if ((record[1] ?? 0) > HAS_RESET) return `unknown flags ${record[1]}`;
  try {
    const commands = decodeRecord(record).entries.filter(({ type }) => type === 'EntryNormal');
    return commands.map(({ data }) => checkCommand(asBuffer(data))).find((unknown) => unknown !== undefined);
  } catch {
    // The record's checksum is valid, so a decoding error means an unknown format, not damage.
    return 'an entry of unknown type or layout';
  }
}

export function damaged(detail: string): LatticeError {
  return new LatticeError('RAFT_STORAGE_DAMAGED', `The Raft log is corrupt: ${detail}.`);
}
