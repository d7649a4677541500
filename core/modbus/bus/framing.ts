/// <reference path="./crc16.d.ts" />
import crc16 from 'modbus-serial/utils/crc16.js';
import { dataBytes, isWrite } from './request.ts';

/**
 * Carries modbus-serial's frames (unit, function, data, CRC) over a byte stream, and picks out the response to the latest request.
 * The library's own ports do not: over RTU they take a late response for the current one, and over TCP their ids repeat after 256.
 */
export interface Framing {
  /** The bytes to send. A response is possible until `expiresMs`. */
  wrap(request: Buffer, expiresMs: number): Buffer;
  /** The response, once it is complete. Throws if the stream is out of step. */
  receive(chunk: Buffer): Buffer | undefined;
  /** Called for a new connection. */
  reset(): void;
}

const EMPTY: Buffer = Buffer.alloc(0);
const CRC_BYTES = 2;
const MBAP_BYTES = 6;
const FRAME_BYTES_MAX = 256;
const EXCEPTION_BYTES = 5;
const EXCEPTION_FLAG = 0x80;

const joined = (pending: Buffer, chunk: Buffer): Buffer =>
  pending.length === 0 ? chunk : Buffer.concat([pending, chunk]);

/** Modbus TCP: a header with a transaction id replaces the CRC. */
export class TcpFraming implements Framing {
  #id = 0;
  #pending = EMPTY;

  wrap(request: Buffer): Buffer {
    const length = request.length - CRC_BYTES;
    const bytes = Buffer.allocUnsafe(MBAP_BYTES + length);
    this.#id = (this.#id + 1) & 0xffff;
    bytes.writeUInt16BE(this.#id, 0);
    bytes.writeUInt32BE(length, 2);
    request.copy(bytes, MBAP_BYTES, 0, length);
    return bytes;
  }

  receive(chunk: Buffer): Buffer | undefined {
    let response: Buffer | undefined;
    let bytes = joined(this.#pending, chunk);
    while (bytes.length >= MBAP_BYTES) {
      // Includes the protocol id, which is 0.
      const length = bytes.readUInt32BE(2);
      if (length < 3 || length > FRAME_BYTES_MAX) throw new Error('the response is not Modbus TCP; try rtu+tcp://');
      if (bytes.length < MBAP_BYTES + length) break;
      if (bytes.readUInt16BE(0) === this.#id) {
        const body = bytes.subarray(MBAP_BYTES, MBAP_BYTES + length);
        response = Buffer.concat([body], length + CRC_BYTES);
        response.writeUInt16LE(crc16(body), length);
      }
      bytes = bytes.subarray(MBAP_BYTES + length);
    }
    this.#pending = bytes;
    return response;
  }

  reset(): void {
    this.#pending = EMPTY;
  }
}

/** All that an RTU response reveals of its request. */
interface Shape {
  unit: number;
  code: number;
  bytes: number;
}

function responseBytes(code: number, count: number): number {
  return isWrite(code) ? 8 : 5 + dataBytes(code, count);
}

/**
 * Modbus RTU has no transaction id, so this remembers the requests that got no response. A unit answers in order: a frame belongs
 * to the oldest such request that it fits, and the unit's requests before that one will never be answered.
 */
export class RtuFraming implements Framing {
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

  wrap(request: Buffer, expiresMs: number): Buffer {
    const [unit, code] = [request[0]!, request[1]!];
    const shape = { unit, code, bytes: responseBytes(code, request.readUInt16BE(4)), expiresMs };
    this.#unanswered.push(shape);
    this.#latest = shape;
    this.#pending = EMPTY;
    return request;
  }

  /** Scans for frames, since a line also carries noise and some adapters echo the request. */
  receive(chunk: Buffer): Buffer | undefined {
    let bytes = joined(this.#pending, chunk);
    let response: Buffer | undefined;
    for (let at = 0; at + EXCEPTION_BYTES <= bytes.length; at++) {
      const index = this.#unanswered.findIndex((shape) => frameAt(bytes, at, shape) !== undefined);
      const shape = this.#unanswered[index];
      if (shape === undefined) continue;
      const frame = frameAt(bytes, at, shape) as Buffer;
      // An exception fits every request with its function. It carries no value, so the latest request need not wait for another.
      if (frameAt(bytes, at, this.#latest ?? shape) !== undefined) response = frame;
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
  }
}

function frameAt(bytes: Buffer, at: number, shape: Shape): Buffer | undefined {
  if (bytes[at] !== shape.unit || (bytes[at + 1]! & ~EXCEPTION_FLAG) !== shape.code) return undefined;
  const end = at + (bytes[at + 1] === shape.code ? shape.bytes : EXCEPTION_BYTES);
  if (end > bytes.length) return undefined;
  const isIntact = crc16(bytes.subarray(at, end - CRC_BYTES)) === bytes.readUInt16LE(end - CRC_BYTES);
  return isIntact ? bytes.subarray(at, end) : undefined;
}
