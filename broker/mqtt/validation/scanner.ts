import { type ConnectSummary, checkConnect, isMqtt5Connect } from './connect.ts';
import { DEVICE_LIST_FACTOR, shortenDeviceList, topicAt } from './device-list.ts';
import { HEAD_BYTES, payloadAt, rebuilt } from './oversized.ts';
import type { PacketInterceptor } from './packet-interceptor.ts';
import { CONNECT, checkBody, checkFirstByte, DISCONNECT } from './packets.ts';
import { malformed, tooLarge, type Violation } from './violation.ts';

export interface PacketLimits {
  /** The largest packet, fixed header included. */
  packetBytesMax: number;
  /** The limit for CONNECT, which is unauthenticated. */
  connectPacketBytesMax: number;
  /** For the stream of a server, which has no CONNECT. The interceptor must take every packet. */
  isServer?: boolean;
}

export interface ScanResult {
  /** Runs of whole, valid packets. They are views of the input, except for reassembled packets. */
  runs: Uint8Array[];
  /** Bytes consumed. Less than the whole chunk only right after CONNECT; feed the rest once that is accepted. */
  consumed: number;
  /** Once set, feed() consumes nothing more. */
  violation: Violation | undefined;
}

const PARTIAL_BYTES_MIN = 256;
const PUBLISH = 3;

/**
 * Splits a client's byte stream into MQTT packets and validates them. Does no I/O, and the result is independent of chunk
 * boundaries.
 *
 * Whole packets are checked in place. A split packet goes into a buffer that doubles as bytes arrive, so a declared length alone
 * allocates nothing.
 */
export class PacketScanner {
  readonly #limits: PacketLimits;
  #phase: 'connect' | 'open' | 'disconnected' | 'violated' = 'connect';
  #connect: ConnectSummary | undefined;
  #partial: Buffer | undefined;
  #partialBytes = 0;
  /** Sizes of the current packet, set by #readHeader. */
  #headerBytes = 0;
  #packetBytes = 0;
  /** The rest of an oversized PUBLISH, which is discarded as it arrives. */
  #skipBytes = 0;
  #violation: Violation | undefined;
  /** Whether CONNECT asked for MQTT 5, even if it was invalid. */
  isMqtt5 = false;
  packets = 0;
  interceptor: PacketInterceptor | undefined;

  constructor({ packetBytesMax, connectPacketBytesMax, isServer = false }: PacketLimits) {
    this.#limits = { packetBytesMax, connectPacketBytesMax, isServer };
    if (isServer) this.#phase = 'open';
  }

  get connect(): ConnectSummary | undefined {
    return this.#connect;
  }

  get bufferedBytes(): number {
    return this.#partial?.length ?? 0;
  }

  feed(chunk: Uint8Array): ScanResult {
    const runs: Uint8Array[] = [];
    const consumed = this.#scan(chunk, runs);
    return { runs, consumed, violation: this.#violation };
  }

  #scan(chunk: Uint8Array, runs: Uint8Array[]): number {
    if (this.#phase === 'violated') return 0;
    // Ignore data after DISCONNECT, although [MQTT-3.14.4-2] forbids it: closing now could overtake the DISCONNECT and fire a
    // cancelled will.
    if (this.#phase === 'disconnected') return chunk.length;

    let at = 0;
    if (this.#partialBytes > 0) {
      at = this.#completePartial(chunk);
      if (this.#partialBytes > 0 || this.#violation !== undefined) return at;
      const packet = this.#fitted(this.#partial as Buffer);
      this.#partial = undefined;
      if (packet === undefined) return at;
      if (!this.#isTaken(packet, 0)) {
        if (!this.#checkPacket(packet, 0)) return at;
        runs.push(packet.subarray(0, this.#packetBytes));
        const turned = this.#turnsPhase(packet[0] as number);
        if (turned !== undefined) return turned === 'disconnected' ? chunk.length : at;
      }
    }

    const skipped = Math.min(this.#skipBytes, chunk.length - at);
    this.#skipBytes -= skipped;
    at += skipped;
    let runStart = at;
    while (at < chunk.length) {
      const header = this.#readHeader(chunk, at, chunk.length);
      if (header !== 'whole' || at + this.#packetBytes > chunk.length) break;
      if (this.#isOversized) {
        if (at > runStart) runs.push(chunk.subarray(runStart, at));
        // Buffer the first byte, so that the oversized packet is reassembled like a packet that is split across chunks.
        this.#keep(chunk, at, ++at);
        return at + this.#scan(chunk.subarray(at), runs);
      }
      if (this.#isTaken(chunk, at)) {
        if (at > runStart) runs.push(chunk.subarray(runStart, at));
        at += this.#packetBytes;
        runStart = at;
        continue;
      }
      if (!this.#checkPacket(chunk, at)) break;
      const first = chunk[at] as number;
      at += this.#packetBytes;
      const turned = this.#turnsPhase(first);
      if (turned !== undefined) {
        runs.push(chunk.subarray(runStart, at));
        return turned === 'disconnected' ? chunk.length : at;
      }
    }
    if (at > runStart) runs.push(chunk.subarray(runStart, at));
    if (this.#violation !== undefined) return at;
    if (at < chunk.length) this.#keep(chunk, at, chunk.length);
    return chunk.length;
  }

  /** Appends to the partial packet, and resets #partialBytes to 0 once it is complete. */
  #completePartial(chunk: Uint8Array): number {
    let at = 0;
    let header = this.#readHeader(this.#partial as Buffer, 0, this.#partialBytes);
    while (header === 'partial' && at < chunk.length) {
      this.#keep(chunk, at, ++at);
      header = this.#readHeader(this.#partial as Buffer, 0, this.#partialBytes);
    }
    if (header !== 'whole') return at;
    for (let lacking = this.#lackingBytes(); lacking > 0; lacking = this.#lackingBytes()) {
      if (at === chunk.length) return at;
      const upTo = Math.min(chunk.length, at + lacking);
      this.#keep(chunk, at, upTo);
      at = upTo;
    }
    this.#skipBytes = this.#packetBytes - this.#partialBytes;
    this.#partialBytes = 0;
    return at;
  }

  /** Only the head of an oversized packet is kept, unless the head shows a device list. */
  #lackingBytes(): number {
    const isWhole = !this.#isOversized || (this.#partialBytes >= this.#headBytes && this.#isDeviceList());
    return (isWhole ? this.#packetBytes : this.#headBytes) - this.#partialBytes;
  }

  #keep(chunk: Uint8Array, start: number, end: number): void {
    const needed = this.#partialBytes + (end - start);
    if (this.#partial === undefined || this.#partial.length < needed) {
      const doubled = Math.min(
        2 * (this.#partial?.length ?? 0),
        Math.max(this.#limits.packetBytesMax, this.#packetBytes),
      );
      const grown = Buffer.allocUnsafeSlow(Math.max(PARTIAL_BYTES_MIN, doubled, needed));
      this.#partial?.copy(grown, 0, 0, this.#partialBytes);
      this.#partial = grown;
    }
    this.#partial.set(chunk.subarray(start, end), this.#partialBytes);
    this.#partialBytes = needed;
  }

  /** Reads the fixed header, section 2.2, and sets #headerBytes and #packetBytes once it is whole. */
  #readHeader(bytes: Uint8Array, start: number, end: number): 'whole' | 'partial' | 'violated' {
    const connected = this.#phase === 'open';
    const fault = this.#limits.isServer ? undefined : checkFirstByte(bytes[start] as number, connected);
    if (fault !== undefined) return this.#violate(fault);
    let remaining = 0;
    for (let digit = 0; digit < 4; digit++) {
      const at = start + 1 + digit;
      if (at >= end) return 'partial';
      const byte = bytes[at] as number;
      remaining += (byte & 0x7f) << (7 * digit);
      if (byte < 0x80) {
        this.#headerBytes = 2 + digit;
        this.#packetBytes = this.#headerBytes + remaining;
        if (!connected) this.isMqtt5 = isMqtt5Connect(bytes.subarray(at + 1, end));
        else if (byte === 0 && digit > 0 && this.isMqtt5)
          return this.#violate(malformed('MQTT-1.5.5-1', 'The remaining length is not minimally encoded'));
        const bytesMax = connected ? this.#limits.packetBytesMax : this.#limits.connectPacketBytesMax;
        if (this.#packetBytes <= bytesMax || (connected && (bytes[start] as number) >> 4 === PUBLISH)) return 'whole';
        return this.#violate(
          tooLarge(this.#packetBytes, connected ? 'packetBytesMax' : 'connectPacketBytesMax', bytesMax),
        );
      }
    }
    return this.#violate(malformed('MQTT-4.8.0-1, section 2.2.3', 'The remaining length has more than four bytes'));
  }

  get #isOversized(): boolean {
    return this.#packetBytes > this.#limits.packetBytesMax && this.#phase === 'open';
  }

  get #headBytes(): number {
    return Math.min(HEAD_BYTES, this.#limits.packetBytesMax);
  }

  #isDeviceList(): boolean {
    if (this.#packetBytes > DEVICE_LIST_FACTOR * this.#limits.packetBytesMax) return false;
    const topic = topicAt((this.#partial as Buffer).subarray(0, this.#headBytes), this.#headerBytes);
    return topic !== undefined && this.interceptor?.isDeviceList?.(topic) === true;
  }

  /** Returns a reassembled packet. An oversized one becomes a shortened device list or a stub; undefined if it is invalid. */
  #fitted(bytes: Buffer): Buffer | undefined {
    if (!this.#isOversized) return bytes;
    const isList = this.#skipBytes === 0;
    if (isList && !this.#checkPacket(bytes, 0)) return undefined;
    const { packetBytesMax } = this.#limits;
    const end = payloadAt(bytes.subarray(0, this.#headBytes), this.#headerBytes, this.isMqtt5);
    const list = isList ? shortenDeviceList(bytes.subarray(end, this.#packetBytes), packetBytesMax - end) : undefined;
    const head = bytes.subarray(0, end);
    const packet = end > this.#headBytes ? undefined : rebuilt(head, this.#headerBytes, this.#packetBytes, list);
    if (packet === undefined) this.#violate(tooLarge(this.#packetBytes, 'packetBytesMax', packetBytesMax));
    else this.#readHeader(packet, 0, packet.length);
    return packet;
  }

  #isTaken(bytes: Uint8Array, start: number): boolean {
    this.packets += 1;
    if (this.interceptor === undefined || this.#phase !== 'open') return false;
    return this.interceptor.take(bytes, start, start + this.#headerBytes, start + this.#packetBytes);
  }

  #checkPacket(bytes: Uint8Array, start: number): boolean {
    const first = bytes[start] as number;
    const bodyStart = start + this.#headerBytes;
    const end = start + this.#packetBytes;
    if (first >> 4 !== CONNECT) {
      const fault = checkBody(first, bytes, bodyStart, end, this.isMqtt5);
      if (fault !== undefined) this.#violate(fault);
      return fault === undefined;
    }
    this.isMqtt5 = isMqtt5Connect(bytes.subarray(bodyStart, end));
    const connect = checkConnect(bytes, bodyStart, end);
    if ('error' in connect) {
      this.#violate(connect);
      return false;
    }
    this.#connect = connect;
    return true;
  }

  /** Switches phase after CONNECT or DISCONNECT; undefined for any other packet. */
  #turnsPhase(first: number): 'open' | 'disconnected' | undefined {
    const type = first >> 4;
    if (type !== CONNECT && type !== DISCONNECT) return undefined;
    this.#phase = type === CONNECT ? 'open' : 'disconnected';
    return this.#phase;
  }

  /** Frees the partial packet. feed() consumes nothing more. */
  close(): void {
    this.#phase = 'violated';
    this.#partial = undefined;
    this.#partialBytes = 0;
  }

  #violate(violation: Violation): 'violated' {
    this.#violation = violation;
    this.close();
    return 'violated';
  }
}
