import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';

/**
 * Session migration is pull-based: the client's new broker requests page by page and retries until answered. The source buffers
 * one page for retries.
 *
 * `session`: subscriptions and packet ids.
 * `deliveries`: queued and in-flight messages.
 * `confirm`: these are durable at the requester and may be deleted.
 * `rest`: messages that arrived since.
 * `end`: these are durable too, and the session may be deleted. If the source keeps it, the answer's `isLast` is false, and the
 * requester continues with `rest`.
 */
export type MoveStep = 'session' | 'deliveries' | 'confirm' | 'rest' | 'end';

export interface MoveRequest {
  clientId: string;
  /**
   * The timestamp of the requester's claim on the client id. Only the newest known claim may take a session. When a draining broker offers
   * a session (evacuation.ts), the requester has no claim, and sends a random number below 1 to identify the transfer.
   */
  stampMs: number;
  step: MoveStep;
  /**
   * The transfer attempt. It increases with each restart at page 0, to detect late duplicates. `confirm` names the attempt that
   * it confirms.
   */
  run: number;
  page: number;
  /** With `end`: a broker was unreachable, and may have messages for the session that it will send only to the source. */
  isPartial?: boolean | undefined;
}

export interface MoveAnswer extends MoveRequest {
  /**
   * `ok`: the page is attached. `busy`: the client is still connected; retry. `gone`: no such session. `stale`: a newer claim
   * exists. `restart`: the source has lost the transfer; repeat the step.
   */
  status: 'ok' | 'busy' | 'gone' | 'stale' | 'restart';
  isLast: boolean;
  body: Buffer;
}

export const MOVE = 'move';
export const MOVE_ANSWER = 'move-answer';
export const PAGE_BYTES = 128 * 1_024;

const requestFields = {
  clientId: z.string().max(65_535),
  stampMs: z.number().min(0),
  step: z.enum(['session', 'deliveries', 'confirm', 'rest', 'end']),
  run: z.number().min(0),
  page: z.int().min(0),
  isPartial: z.boolean().optional(),
};
const requestSchema = z.object(requestFields);
const headerSchema = z.object({
  ...requestFields,
  status: z.enum(['ok', 'busy', 'gone', 'stale', 'restart']),
  isLast: z.boolean(),
});

export function encodeMoveRequest(request: MoveRequest): Buffer {
  return Buffer.from(JSON.stringify(request));
}

export function decodeMoveRequest(body: Buffer): MoveRequest | undefined {
  return tryParseJson(body, requestSchema);
}

/** u32 little-endian header length, JSON header, page. */
export function encodeMoveAnswer({ body, ...rest }: MoveAnswer): Buffer {
  const header = Buffer.from(JSON.stringify(rest));
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32LE(header.length);
  return Buffer.concat([length, header, body]);
}

/** Undefined if malformed. The page is a view of `bytes`. */
export function decodeMoveAnswer(bytes: Buffer): MoveAnswer | undefined {
  if (bytes.length < 4) return undefined;
  const end = 4 + bytes.readUInt32LE(0);
  if (end > bytes.length) return undefined;
  const header = tryParseJson(bytes.subarray(4, end), headerSchema);
  return header === undefined ? undefined : { ...header, body: bytes.subarray(end) };
}
