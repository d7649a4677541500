import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { BodyReader } from './body-reader.ts';
import { encodeFrame } from './frames.ts';

/** A cumulative end-to-end acknowledgement, routed from a destination to the origin. */
export interface Ack {
  origin: string;
  destination: string;
  /** The origin's incarnation. */
  incarnation: string;
  /** Accepted up to this position; -1 for nothing. */
  position: number;
  /** Requests a resend from `position`. */
  isRewind: boolean;
  /** 0 to 255. */
  hopsLeft: number;
}

const NAME_BYTES_MAX = 512;

export function encodeAck({ origin, destination, incarnation, position, isRewind, hopsLeft }: Ack): Buffer {
  const body = new ByteWriter();
  body.byte(isRewind ? 1 : 0);
  body.byte(hopsLeft);
  body.text(origin);
  body.text(destination);
  body.text(incarnation);
  body.varint(position + 1);
  return encodeFrame('ack', body.written());
}

/** Throws LINK_PROTOCOL. */
export function decodeAck(body: Buffer): Ack {
  const reader = new BodyReader(body);
  const isRewind = reader.flag();
  const hopsLeft = reader.byte();
  const origin = reader.text(NAME_BYTES_MAX);
  const destination = reader.text(NAME_BYTES_MAX);
  const incarnation = reader.text(NAME_BYTES_MAX);
  const position = reader.varint() - 1;
  reader.expectEnd();
  return { origin, destination, incarnation, position, isRewind, hopsLeft };
}
