import { z } from 'zod';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { MESSAGE_BYTES_MAX } from '../types.ts';

/** Maximum number of responses that one request can acknowledge in its `finished` list. */
export const FINISHED_MAX = 64;
const MESSAGE_CHARS_MAX = 1_000;

const id = z.string().min(1).max(128);

const rpcFrameSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('request'),
    id,
    method: z.string().min(1).max(128),
    /** Time until the deadline. Relative, because the two clocks may differ. */
    remainingMs: z.number().min(0),
    /** Acknowledges received responses, which the server can drop from its cache. */
    finished: z.array(id).max(FINISHED_MAX),
    body: z.unknown(),
  }),
  /** The caller has stopped waiting. */
  z.object({ type: z.literal('cancel'), id }),
  z.object({ type: z.literal('reply'), id, body: z.unknown() }),
  z.object({ type: z.literal('error'), id, code: z.string().max(64), message: z.string().max(MESSAGE_CHARS_MAX) }),
  /** The server is at a limit and did nothing; the request may be resent. */
  z.object({ type: z.literal('busy'), id, message: z.string().max(MESSAGE_CHARS_MAX) }),
]);

export type RpcFrame = z.infer<typeof rpcFrameSchema>;
export type RequestFrame = Extract<RpcFrame, { type: 'request' }>;
/** The final response to a call. */
export type ResponseFrame = Extract<RpcFrame, { type: 'reply' | 'error' }>;

/** Throws RPC_FAILED if the frame exceeds the transport's limit. */
export function encodeRpc(frame: RpcFrame): Buffer {
  const bytes = Buffer.from(JSON.stringify(frame));
  if (bytes.length <= MESSAGE_BYTES_MAX) return bytes;
  throw new LatticeError('RPC_FAILED', `A ${frame.type} of ${bytes.length} bytes is too large to send.`);
}

/** Throws PEER_FRAME_INVALID. */
export function decodeRpc(bytes: Buffer): RpcFrame {
  let json: unknown;
  try {
    json = JSON.parse(bytes.toString('utf8'));
  } catch (cause) {
    throw new LatticeError('PEER_FRAME_INVALID', 'An RPC frame is not JSON.', { cause });
  }
  const parsed = rpcFrameSchema.safeParse(json);
  if (!parsed.success) {
    throw new LatticeError('PEER_FRAME_INVALID', 'Invalid RPC frame.', { cause: parsed.error });
  }
  return parsed.data;
}

/** Encodes an error for the caller: a LatticeError with its code, any other without its details. */
export function errorFrame(id: string, error: unknown): ResponseFrame {
  const { code, message } =
    error instanceof LatticeError
      ? error
      : { code: 'RPC_FAILED', message: 'Internal error on the remote gateway; see its log.' };
  return { type: 'error', id, code, message: message.slice(0, MESSAGE_CHARS_MAX) };
}
