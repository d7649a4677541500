import { FrameCutter } from '../../../core/base/bytes/index.ts';
import { linkProtocolError } from './protocol.ts';

/**
 * Link frames are `u32 length, u8 kind, body`, big-endian; the length excludes itself. Control frames are schema-checked JSON
 * (control.ts); all others are binary.
 */

/** Large enough for the largest message that a broker accepts. */
export const FRAME_BYTES_MAX = 4 * 1024 * 1024;
/** The frame size limit before authentication. */
export const HANDSHAKE_FRAME_BYTES_MAX = 4 * 1024;
export const FRAME_HEADER_BYTES = 5;

export const FRAME_KINDS = {
  control: 1,
  data: 2,
  ack: 3,
  credit: 4,
  datagram: 5,
  digest: 6,
  keys: 7,
  entries: 8,
} as const;
export type FrameKind = keyof typeof FRAME_KINDS;
const KIND_OF_BYTE = new Map<number, FrameKind>(
  Object.entries(FRAME_KINDS).map(([kind, byte]) => [byte, kind as FrameKind]),
);

export interface Frame {
  kind: FrameKind;
  body: Buffer;
}

export function encodeFrame(kind: FrameKind, body: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + body.length);
  writeFrameHeader(frame, kind);
  frame.set(body, FRAME_HEADER_BYTES);
  return frame;
}

/** The frame must fill the whole buffer. */
export function writeFrameHeader(frame: Buffer, kind: FrameKind): void {
  frame.writeUInt32BE(frame.length - 4, 0);
  frame[4] = FRAME_KINDS[kind];
}

export class FrameReader {
  readonly #cutter = new FrameCutter(HANDSHAKE_FRAME_BYTES_MAX, linkProtocolError);

  /** The frame size limit, which is raised after authentication. */
  set frameBytesMax(bytes: number) {
    this.#cutter.frameBytesMax = bytes;
  }

  /** Yields the frames that the chunk completes. Throws LINK_PROTOCOL. */
  *feed(chunk: Buffer): Generator<Frame> {
    for (const content of this.#cutter.feed(chunk)) yield frameOf(content);
  }
}

function frameOf(content: Buffer): Frame {
  const kind = KIND_OF_BYTE.get(content[0] as number);
  if (kind === undefined) throw linkProtocolError(`Unknown frame type ${content[0]}.`);
  return { kind, body: content.subarray(1) };
}
