import { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import {
  readDelta,
  readEntries,
  readFloor,
  readReplica,
  readVector,
  writeDelta,
  writeEntries,
  writeFloor,
  writeVector,
} from '../codec/index.ts';
import { type Bucket, byDot, DIGEST_FANOUT, dominates, SUM_BYTES, type VersionVector } from '../core/index.ts';
import type { RepairMessage, Report, SyncMessage } from './messages.ts';

const VERSION = 1;
const TYPES = ['digest', 'delta', 'groups', 'wantGroups', 'sums', 'wantBuckets', 'buckets'] as const;
const CAUSES = ['missed', 'diverged'] as const;
const NAME_BYTES_MAX = 160;
const GROUP_BYTES = DIGEST_FANOUT * SUM_BYTES;
const BUCKETS = DIGEST_FANOUT * DIGEST_FANOUT;

export function encodeMessage(message: SyncMessage): Buffer {
  const writer = new ByteWriter();
  writer.byte(VERSION);
  writer.byte(TYPES.indexOf(message.type));
  switch (message.type) {
    case 'digest':
      writer.text(message.replica);
      writeVector(writer, message.vector);
      writer.byte(Number(message.wantsReply));
      writer.sized(message.groups ?? NO_BYTES);
      writer.list(message.reports, writeReport);
      break;
    case 'delta':
      writeDelta(writer, message.delta);
      break;
    default:
      writeRepair(writer, message);
  }
  return Buffer.from(writer.written());
}

/** Throws STATE_DELTA_INVALID. */
export function decodeMessage(bytes: Buffer): SyncMessage {
  const reader = new ByteReader(bytes, fault);
  if (reader.byte() !== VERSION) throw fault('Unsupported format version.');
  const type = reader.oneOf(TYPES);
  const message = readMessage(reader, type);
  reader.expectEnd();
  return message;
}

const NO_BYTES = Buffer.alloc(0);

function readMessage(reader: ByteReader, type: SyncMessage['type']): SyncMessage {
  switch (type) {
    case 'digest': {
      const replica = readReplica(reader, fault);
      const vector = readVector(reader, fault);
      const wantsReply = reader.flag();
      const groups = reader.sized(GROUP_BYTES);
      if (groups.length !== 0 && groups.length !== GROUP_BYTES) throw fault('Wrong number of digest groups.');
      const reports = reader.list(readReport);
      return {
        type,
        replica,
        vector,
        wantsReply,
        reports,
        ...(groups.length === 0 ? {} : { groups: Buffer.from(groups) }),
      };
    }
    case 'delta':
      return { type, delta: readDelta(reader) };
    default:
      return readRepair(reader, type);
  }
}

function writeRepair(writer: ByteWriter, message: RepairMessage): void {
  writer.byte(CAUSES.indexOf(message.cause));
  writeVector(writer, message.vector);
  switch (message.type) {
    case 'groups':
      writer.bytes(message.groups);
      break;
    case 'wantGroups':
      writer.list(message.groups, (out, group) => out.varint(group));
      break;
    case 'sums':
      writer.list(message.groups, (out, { group, sums }) => {
        out.varint(group);
        out.bytes(sums);
      });
      break;
    case 'wantBuckets':
      writer.list(message.buckets, (out, bucket) => out.varint(bucket));
      break;
    case 'buckets':
      writeVector(writer, message.at);
      writeFloor(writer, message.floor);
      writer.list(message.buckets, (out, { bucket, entries }) => {
        out.varint(bucket);
        writeEntries(out, [...entries].sort(byDot));
      });
      writeEntries(writer, message.news);
  }
}

function readRepair(reader: ByteReader, type: RepairMessage['type']): RepairMessage {
  const cause = reader.oneOf(CAUSES);
  const vector = readVector(reader, fault);
  switch (type) {
    case 'groups':
      return { type, cause, vector, groups: Buffer.from(reader.bytes(GROUP_BYTES)) };
    case 'wantGroups':
      return { type, cause, vector, groups: reader.list(() => reader.varint(DIGEST_FANOUT - 1)) };
    case 'sums': {
      const groups = reader.list(() => ({
        group: reader.varint(DIGEST_FANOUT - 1),
        sums: Buffer.from(reader.bytes(GROUP_BYTES)),
      }));
      return { type, cause, vector, groups };
    }
    case 'wantBuckets':
      return { type, cause, vector, buckets: reader.list(() => reader.varint(BUCKETS - 1)) };
    case 'buckets': {
      const at = readVector(reader, fault);
      const floor = readFloor(reader, fault);
      const buckets = reader.list(
        (): Bucket => ({
          bucket: reader.varint(BUCKETS - 1),
          entries: readEntries(reader, NOTHING, at),
        }),
      );
      if (!dominates(at, vector) || !dominates(at, floor.vector))
        throw fault('The end version precedes the start version.');
      return { type, cause, vector, at, floor, buckets, news: readEntries(reader, vector, at) };
    }
  }
}

const NOTHING: VersionVector = new Map();

function writeReport(writer: ByteWriter, { of, vector, at }: Report): void {
  writer.text(of);
  writeVector(writer, vector);
  writeVector(writer, at);
}

function readReport(reader: ByteReader): Report {
  return { of: reader.text(NAME_BYTES_MAX), vector: readVector(reader, fault), at: readVector(reader, fault) };
}

function fault(detail: string): LatticeError {
  return new LatticeError('STATE_DELTA_INVALID', detail);
}
