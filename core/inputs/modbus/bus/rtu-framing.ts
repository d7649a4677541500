/// <reference path="./crc16.d.ts" />
import crc16 from 'modbus-serial/utils/crc16.js';
import { CRC_BYTES, EMPTY, FRAME_BYTES_MAX, type Framing, joined } from './framing.ts';
import { dataBytes, isConfirmedByCopy, isWrite, mayResembleResponse } from './request.ts';

const EXCEPTION_BYTES = 5;
const EXCEPTION_FLAG = 0x80;
/**
 * A response that arrives with at most this many extra bytes shows that the adapter does not echo requests. Any more extra bytes could be a
 * corrupted echo, so the response is accepted but says nothing about echoing.
 */
const NOISE_BYTES_MAX = 3;

/** All that an RTU response reveals of its request. */
interface Shape {
  unit: number;
  code: number;
  bytes: number;
  /** The request's bytes, kept to recognize them if the adapter echoes them back. Cleared once that echo has arrived. */
  echo: Buffer | undefined;
}

function responseBytes(code: number, count: number): number {
  return isWrite(code) ? 8 : 5 + dataBytes(code, count);
}

/**
 * Modbus RTU has no transaction id, so this remembers the requests that got no response. A unit answers in order: a frame belongs
 * to the oldest such request that it fits, and the unit's requests before that one will never be answered.
 *
 * Some adapters echo what they send. Functions 5 and 6 are confirmed by a copy of the request, so only the other functions show
 * whether a line echoes. If it does, the first copy is skipped.
 */
export class RtuFraming implements Framing {
  stray: string | undefined;
  /** Whether this connection has sent a request other than function 5 or 6, which tests whether the adapter echoes requests. */
  isEchoTested = false;
  #isEchoing: boolean | undefined;
  #receivedBytes = 0;
  #unanswered: (Shape & { expiresMs: number })[] = [];
  #latest: Shape | undefined;
  #pending = EMPTY;

  /** Whether a late response could pass for the response to this request. */
  isAmbiguous(unit: number, code: number, count: number, nowMs: number): boolean {
    if (this.#unanswered.length === 0) return false;
    this.#unanswered = this.#unanswered.filter(({ expiresMs }) => expiresMs > nowMs);
    const bytes = responseBytes(code, count);
    return this.#unanswered.some((each) => each.unit === unit && each.code === code && each.bytes === bytes);
  }

  wrap(request: Buffer, expiresMs: number, mayEcho = true): Buffer {
    const [unit, code] = [request[0]!, request[1]!];
    const shape = {
      unit,
      code,
      bytes: responseBytes(code, request.readUInt16BE(4)),
      expiresMs,
      echo: mayEcho ? request : undefined,
    };
    this.#unanswered.push(shape);
    this.#latest = shape;
    this.#pending = EMPTY;
    this.#receivedBytes = 0;
    this.stray = undefined;
    this.isEchoTested ||= !isConfirmedByCopy(code);
    return request;
  }

  /** Scans for frames, since a line also carries noise and some adapters echo the request. */
  receive(chunk: Buffer): Buffer | undefined {
    let bytes = joined(this.#pending, chunk);
    let response: Buffer | undefined;
    this.#receivedBytes += chunk.length;
    this.stray = undefined;
    for (let at = 0; at + EXCEPTION_BYTES <= bytes.length; at++) {
      const echoed = this.#unanswered.find(({ echo }) => echo !== undefined && this.#isEchoAt(bytes, at, echo));
      if (echoed?.echo !== undefined) {
        const { length } = echoed.echo;
        if (at + length > bytes.length) break;
        if (this.#receivedBytes === length) this.stray = "the adapter's echo of the request";
        [this.#isEchoing, echoed.echo] = [true, undefined];
        bytes = bytes.subarray(at + length);
        at = -1;
        continue;
      }
      const index = this.#unanswered.findIndex((shape) => frameAt(bytes, at, shape) !== undefined);
      const shape = this.#unanswered[index];
      if (shape === undefined) continue;
      const frame = frameAt(bytes, at, shape) as Buffer;
      // An exception response matches every request with its function code. The latest request accepts it even if it was meant for an older
      // one, since it carries no value that could be misattributed.
      if (frameAt(bytes, at, this.#latest ?? shape) !== undefined) response = frame;
      const isAlone = shape === this.#latest && this.#receivedBytes <= frame.length + NOISE_BYTES_MAX;
      if (isAlone && !isConfirmedByCopy(shape.code)) this.#isEchoing = false;
      this.#unanswered = this.#unanswered.filter(({ unit }, each) => unit !== shape.unit || each > index);
      bytes = bytes.subarray(at + frame.length);
      at = -1;
    }
    this.#pending = bytes.subarray(-FRAME_BYTES_MAX);
    return response;
  }

  /** Unanswered requests are kept, because a serial server forwards a late response to the next connection. */
  reset(): void {
    this.#pending = EMPTY;
    // Resets "does not echo" to unknown, since the adapter may have been replaced by one that echoes.
    this.#isEchoing ||= undefined;
    this.isEchoTested = false;
  }

  /** Whether the bytes from `at` are the request's echo, or its start. */
  #isEchoAt(bytes: Buffer, at: number, request: Buffer): boolean {
    const length = Math.min(request.length, bytes.length - at);
    if (request.compare(bytes, at, at + length, 0, length) !== 0) return false;
    if (length === request.length && !mayResembleResponse(request)) return true;
    return this.#isEchoing ?? !isConfirmedByCopy(request[1]!);
  }
}

function frameAt(bytes: Buffer, at: number, shape: Shape): Buffer | undefined {
  if (bytes[at] !== shape.unit || (bytes[at + 1]! & ~EXCEPTION_FLAG) !== shape.code) return undefined;
  const end = at + (bytes[at + 1] === shape.code ? shape.bytes : EXCEPTION_BYTES);
  if (end > bytes.length) return undefined;
  const isIntact = crc16(bytes.subarray(at, end - CRC_BYTES)) === bytes.readUInt16LE(end - CRC_BYTES);
  return isIntact ? bytes.subarray(at, end) : undefined;
}
