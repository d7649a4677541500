import type { Socket } from 'node:net';
import { systemClock } from '../../base/time/index.ts';

/** A TLS connection starts with a handshake record (RFC 8446, 5.1). Neither an MQTT CONNECT nor an HTTP method starts with this byte. */
const HANDSHAKE_RECORD = 0x16;
const HEADER_BYTES = 5;
const MAX_RECORD_BYTES = 16_384;
/** After the record's header, and the ClientHello's type, length, version and random. */
const SESSION_ID_OFFSET = 43;
const SERVER_NAME_EXTENSION = 0;

/** Passes a socket's next chunk to `take`. The chunk's memory may be reused afterwards. */
export type NextChunk = (take: (chunk: Buffer) => void) => void;

export const isTlsHello = (chunk: Buffer): boolean => chunk[0] === HANDSHAKE_RECORD;

/** Reads until the first record is complete, and passes on all bytes read. Closes the socket after `timeoutMs`. */
export function readHello(
  { socket, first, next }: { socket: Socket; first: Buffer; next: NextChunk },
  timeoutMs: number,
  done: (hello: Buffer) => void,
): void {
  const timer = systemClock.setTimer(timeoutMs, () => socket.destroy());
  socket.once('close', () => timer.cancel());
  let bytes = Buffer.alloc(0);
  const take = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk]);
    const size = bytes.length < HEADER_BYTES ? 0 : bytes.readUInt16BE(3);
    if (size <= MAX_RECORD_BYTES && bytes.length < HEADER_BYTES + size) return void next(take);
    timer.cancel();
    done(bytes);
  };
  take(first);
}

/** The host that a ClientHello asks for (RFC 6066, 3). Undefined if it names none, or is malformed. */
export function serverNameOf(hello: Buffer): string | undefined {
  const skip = (at: number, lengthBytes: number): number => at + lengthBytes + hello.readUIntBE(at, lengthBytes);
  try {
    // Skip the session id, the cipher suites, the compression methods and the extensions' length.
    let at = [1, 2, 1].reduce(skip, SESSION_ID_OFFSET) + 2;
    while (hello.readUInt16BE(at) !== SERVER_NAME_EXTENSION) at = skip(at + 2, 2);
    return hello.toString('latin1', at + 9, skip(at + 7, 2));
  } catch {
    return undefined;
  }
}
