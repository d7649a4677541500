/**
 * Carries modbus-serial's frames (unit, function, data, CRC) over a byte stream, and picks out the response to the latest request.
 * The library's own ports do not: over RTU they take a late response for the current one, and over TCP their ids repeat after 256.
 */
export interface Framing {
  /** The bytes to send. A response is possible until `expiresMs`. */
  wrap(request: Buffer, expiresMs: number): Buffer;
  /** The response, once it is complete. Throws if the stream is out of step. */
  receive(chunk: Buffer): Buffer | undefined;
  /** For the timeout's error message: a description of what arrived instead of the response, such as an echo, if it was recognized. */
  readonly stray: string | undefined;
  /** Called for a new connection. */
  reset(): void;
}

export const EMPTY: Buffer = Buffer.alloc(0);
export const CRC_BYTES = 2;
export const FRAME_BYTES_MAX = 256;

export const joined = (pending: Buffer, chunk: Buffer): Buffer =>
  pending.length === 0 ? chunk : Buffer.concat([pending, chunk]);
