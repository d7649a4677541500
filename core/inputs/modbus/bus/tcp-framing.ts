/// <reference path="./crc16.d.ts" />
import crc16 from 'modbus-serial/utils/crc16.js';
import { CRC_BYTES, EMPTY, FRAME_BYTES_MAX, type Framing, joined } from './framing.ts';
import { mayResembleResponse } from './request.ts';
import type { RtuFraming } from './rtu-framing.ts';

const MBAP_BYTES = 6;

/** Modbus TCP: a header with a transaction id replaces the CRC. */
export class TcpFraming implements Framing {
  stray: string | undefined;
  readonly #matcher: RtuFraming | undefined;
  readonly #unanswered = new Set<number>();
  #id = 0;
  #request = EMPTY;
  #isEchoing = false;
  #pending = EMPTY;

  /** With a `matcher`, ids are ignored, and responses are matched to requests as on a serial line. */
  constructor(matcher?: RtuFraming) {
    this.#matcher = matcher;
  }

  wrap(request: Buffer, expiresMs: number): Buffer {
    const length = request.length - CRC_BYTES;
    const bytes = Buffer.allocUnsafe(MBAP_BYTES + length);
    this.#id = (this.#id + 1) & 0xffff;
    bytes.writeUInt16BE(this.#id, 0);
    bytes.writeUInt32BE(length, 2);
    request.copy(bytes, MBAP_BYTES, 0, length);
    if (this.#matcher === undefined) this.#unanswered.add(this.#id);
    else this.#matcher.wrap(request, expiresMs, false);
    this.#request = request;
    this.stray = undefined;
    return bytes;
  }

  receive(chunk: Buffer): Buffer | undefined {
    let response: Buffer | undefined;
    let bytes = joined(this.#pending, chunk);
    while (bytes.length >= MBAP_BYTES) {
      // Reads the 16-bit protocol id and the 16-bit length as one number. The id must be 0, so any other id fails the length check below.
      const length = bytes.readUInt32BE(2);
      if (length < 3 || length > FRAME_BYTES_MAX) throw new Error('the response is not Modbus TCP; try rtu+tcp://');
      if (bytes.length < MBAP_BYTES + length) break;
      const body = bytes.subarray(MBAP_BYTES, MBAP_BYTES + length);
      const frame = Buffer.concat([body], length + CRC_BYTES);
      frame.writeUInt16LE(crc16(body), length);
      response = this.#match(bytes.readUInt16BE(0), frame) ?? response;
      bytes = bytes.subarray(MBAP_BYTES + length);
    }
    this.#pending = bytes;
    return response;
  }

  reset(): void {
    this.#pending = EMPTY;
    this.#unanswered.clear();
  }

  #match(id: number, frame: Buffer): Buffer | undefined {
    // Detect a serial server that echoes requests, whose echo of a write would look like a confirmation. An echoed read reveals it.
    this.#isEchoing = frame.equals(this.#request) && (this.#isEchoing || !mayResembleResponse(frame));
    if (this.#isEchoing) throw new Error('it echoes requests, so it is not Modbus TCP; try rtu+tcp://');
    if (this.#matcher !== undefined) return this.#matcher.receive(frame);
    const wasSent = this.#unanswered.delete(id);
    if (id === this.#id) return frame;
    if (!wasSent)
      this.stray = `one with transaction id ${id} instead of ${this.#id}; for such a gateway, add the URL option transactionId=ignore`;
    return undefined;
  }
}
