import { unsupportedFormat } from '../../../core/base/errors/index.ts';
import { jsonFields, unknownKind } from '../../../core/base/files/index.ts';
import type { Span } from '../../../core/base/time/index.ts';
import type { FencingToken } from '../../../core/protocol/index.ts';
import type { StoredBacklog } from '../rollup-backlog.ts';
import type { StoredWatch, WriteRequest } from '../types.ts';

/** A schema change or deletion as stored in the log. Timestamps and durations are decimal ns. */
export type Change =
  | { type: 'createDatabase'; name: string }
  | { type: 'dropDatabase'; name: string }
  | { type: 'createPolicy' | 'alterPolicy'; database: string; name: string; durationNs?: string; isDefault?: boolean }
  | { type: 'dropPolicy'; database: string; name: string }
  | { type: 'dropMeasurement'; database: string; name: string }
  | { type: 'dropSeries'; database: string; measurement: string; keys: string[] }
  /** Saves a meter's watch: the changed time ranges still to process, and the watcher's state. Without `saved`, removes the watch. */
  | { type: 'watched'; database: string; tags: StoredWatch['tags']; saved?: StoredWatch | undefined }
  /** Series of one policy whose points have all expired. */
  | { type: 'dropExpired'; database: string; policy: string; measurement: string; keys: string[] }
  /** The backlog remaining after a rollup run. */
  | { type: 'rolledUp'; database: string; backlog: StoredBacklog }
  /** Moves whole hours of a device's readings and rollups to another name; see move.ts. */
  | { type: 'moveHours'; database: string; site: string; from: string; to: string; span: Span; isRekeyed: boolean }
  | {
      type: 'deleteRange';
      database: string;
      measurement: string;
      keys: string[];
      fromNs: string;
      toNs: string;
      /** Line protocol to write after the delete. It is in the same record, so that a crash cannot separate them. */
      rewrite?: { policy?: string; lines: string }[];
    };

export type JournalRecord =
  { type: 'write'; nowMs: number; request: WriteRequest } | { type: 'change'; nowMs: number; change: Change };

/*
 * Records hold requests, not results: replaying them in order rebuilds the same store.
 *
 *   0 kind u8   1 zero u8   2 header bytes u16   4 zero u32   8 wall time of the request, ms f64   16 header, JSON   then the
 * body
 */
const Kind = { write: 1, change: 2 } as const;
const PREFIX_BYTES = 16;
const CHANGE_TYPES = Object.keys({
  createDatabase: true,
  dropDatabase: true,
  createPolicy: true,
  alterPolicy: true,
  dropPolicy: true,
  dropMeasurement: true,
  dropSeries: true,
  dropExpired: true,
  deleteRange: true,
  moveHours: true,
  rolledUp: true,
  watched: true,
} satisfies Record<Change['type'], true>);

interface WriteHeader {
  db: string;
  rp?: string | undefined;
  unit: string;
  fence?: FencingToken | undefined;
}

export function encodeWrite(request: WriteRequest, body: readonly Uint8Array[], nowMs: number): Buffer {
  const { database, policy, stampUnitNs, fence } = request;
  const header: WriteHeader = { db: database, rp: policy, unit: String(stampUnitNs), fence };
  return encode(Kind.write, Buffer.from(JSON.stringify(header)), body, nowMs);
}

export function encodeChange(change: Change, nowMs: number): Buffer {
  return encode(Kind.change, Buffer.alloc(0), [Buffer.from(JSON.stringify(change))], nowMs);
}

function encode(kind: number, header: Buffer, body: readonly Uint8Array[], nowMs: number): Buffer {
  let bytes = PREFIX_BYTES + header.length;
  for (const part of body) bytes += part.length;
  const record = Buffer.allocUnsafeSlow(bytes);
  record.writeUInt16LE(kind, 0);
  record.writeUInt16LE(header.length, 2);
  record.writeUInt32LE(0, 4);
  record.writeDoubleLE(nowMs, 8);
  header.copy(record, PREFIX_BYTES);
  let at = PREFIX_BYTES + header.length;
  for (const part of body) {
    record.set(part, at);
    at += part.length;
  }
  return record;
}

export function unknownRecordFormat(record: Buffer): string | undefined {
  if (record.length < PREFIX_BYTES) return 'no header';
  const kind = record.readUInt16LE(0);
  if (kind !== Kind.change) return unknownKind(kind, [Kind.write]);
  return unknownKind(jsonFields(record.subarray(PREFIX_BYTES + record.readUInt16LE(2)))['type'], CHANGE_TYPES);
}

/** Throws FORMAT_UNSUPPORTED. */
export function decodeRecord(payload: Uint8Array): JournalRecord {
  const record = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
  const unknown = unknownRecordFormat(record);
  if (unknown !== undefined) throw unsupportedFormat('A journal record', unknown);
  const nowMs = record.readDoubleLE(8);
  const bodyStart = PREFIX_BYTES + record.readUInt16LE(2);
  const body = record.subarray(bodyStart);
  if (record[0] === Kind.change) return { type: 'change', nowMs, change: JSON.parse(body.toString('utf8')) };
  const header: WriteHeader = JSON.parse(record.toString('utf8', PREFIX_BYTES, bodyStart));
  const request = {
    database: header.db,
    policy: header.rp,
    body,
    stampUnitNs: BigInt(header.unit),
    fence: header.fence,
  };
  return { type: 'write', nowMs, request };
}
