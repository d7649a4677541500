import { crc32 } from 'node:zlib';
import { ByteWriter } from '../base/bytes/index.ts';
import type { Point } from '../protocol/index.ts';
import { type Batch, batchReader, encodeBatch } from './points.ts';

/*
 * The `live` and `backlog` sections, which carry readings to the hub as a layout (device and field names) and columns of values; see
 * points.ts. The hub caches the layout, so a request carries only the additions to it.
 *
 *     body   mustFlush, the CRC-32 of the layout that the hub has (0: none), the rest of the layout, the columns
 *     ack    a receipt; or nothing, if the hub does not have that layout
 */

/** The size limit for caching a layout (a batch's device and field names) between requests. A larger one is sent in full each time. */
export const LAYOUT_BYTES_MAX = 16 * 1024;
const REASON_LENGTH_MAX = 200;

/** One gateway's readings since its site was connected. */
export interface ReadingCounts {
  /** Readings that the hub has stored, rejected, or not yet synced to disk. A resent reading counts once. */
  sent: number;
  stored: number;
  rejected: number;
  /** In the buffer, and not sent yet. */
  backlog: number;
  /** Readings that were dropped from the buffer unsent. They count here until the hub's history matches the site's for their times. */
  missed: number;
  /** The reason for the last rejection. */
  reason?: string | undefined;
}

export interface Receipt {
  rejected: number;
  reason?: string | undefined;
  /**
   * Set if the hub's store acknowledges writes before they are on disk. This write is durable once a receipt with the same `epoch` has a
   * `checkedMs` of at least this `dueMs`, both by the hub's monotonic clock. If `epoch` changes first, as when the store restarts, the
   * readings must be sent again.
   */
  flush?: { epoch: number; dueMs: number; checkedMs: number } | undefined;
}

/** Encodes a gateway's `live` or `backlog` sections. Use one encoder for each, since it remembers the layout that the hub has cached. */
export class ReadingsEncoder {
  #known: Uint8Array = new Uint8Array();
  #sent = this.#known;

  /** With `mustFlush`, the hub responds only when the write is durable. */
  encode(points: readonly Point[], mustFlush = false): Uint8Array {
    const { layout, columns } = encodeBatch(points, this.#known);
    const writer = new ByteWriter();
    writer.byte(Number(mustFlush));
    writer.uint(4, crc32(this.#known));
    writer.sized(layout.subarray(this.#known.length));
    writer.bytes(columns);
    this.#sent = layout;
    return writer.copy();
  }

  /**
   * Parses the hub's response to the last `encode` result. Undefined if the hub lacks the cached device and field names (`#known`) that the
   * request relied on; the points must then be encoded and sent again.
   */
  acknowledge(ack: Uint8Array): Receipt | undefined {
    this.#known = ack.length > 0 && this.#sent.length <= LAYOUT_BYTES_MAX ? this.#sent : new Uint8Array();
    if (ack.length === 0) return undefined;
    const reader = batchReader(ack);
    const rejected = reader.varint();
    const reason = rejected > 0 ? printable(reader.text(REASON_LENGTH_MAX)) : undefined;
    if (!reader.hasMore) return { rejected, reason };
    return { rejected, reason, flush: { epoch: reader.varint(), dueMs: reader.varint(), checkedMs: reader.varint() } };
  }
}

/**
 * Parses the output of `ReadingsEncoder.encode`. `known` is the layout (device and field names) cached from the sender's previous request,
 * to which the body may add. Undefined if the checksum shows that the sender assumed a different layout.
 */
export function readSection(body: Uint8Array, known?: Uint8Array): (Batch & { mustFlush: boolean }) | undefined {
  const reader = batchReader(body);
  const [mustFlush, checksum, added] = [reader.flag(), reader.uint(4), reader.sized()];
  const start = checksum === 0 || known === undefined ? new Uint8Array() : known;
  if (crc32(start) !== checksum) return undefined;
  return { mustFlush, layout: new Uint8Array(Buffer.concat([start, added])), columns: body.subarray(reader.at) };
}

export function encodeReceipt({ rejected, reason = '', flush }: Receipt): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(rejected);
  if (rejected > 0) writer.text(printable(reason));
  for (const value of flush ? [flush.epoch, flush.dueMs, flush.checkedMs] : []) writer.varint(value);
  return writer.copy();
}

/** Truncates a reason and reduces it to printable ASCII, since it may quote text from the remote end and is shown in terminals. */
export const printable = (reason: string): string => reason.slice(0, REASON_LENGTH_MAX).replace(/[^ -~]/g, '?');
