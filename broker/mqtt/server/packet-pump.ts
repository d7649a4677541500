import { type Packet, type Parser, parser } from 'mqtt-packet';
import { varintEnd, varintValue } from '../../properties/index.ts';
import { DISCONNECT, PUBLISH, PUBREL, SUBSCRIBE, UNSUBSCRIBE } from '../validation/index.ts';
import type { Connection } from './connection.ts';
import { disconnectFor } from './replies.ts';

/** Handles a packet instead of Aedes, or returns undefined. Later packets wait for the promise. */
export type Intercept = (connection: Connection, packet: Packet, bytes: Buffer) => Promise<void> | undefined;

/** The fast path's callback for when Aedes (the slow path) has finished one of the client's packets. */
export interface FastPathHandler {
  slowDone(): void;
}

/** Reading pauses at this many bytes of unfinished packets. */
const UNFINISHED_BYTES_MAX = 64 * 1_024;
const QOS_2_FLAG = 0b100;

/**
 * Feeds a client's packets to Aedes in order. By itself Aedes starts all packets of a chunk at once, so that a PUBLISH overtakes
 * the SUBSCRIBE before it. Consecutive publishes still overlap, as do consecutive subscription changes: the journal orders them.
 */
export class PacketPump {
  readonly #connection: Connection;
  readonly #intercept: Intercept;
  readonly #fastPath: FastPathHandler | undefined;
  #unfinished = 0;
  #unfinishedBytes = 0;
  #intercepted = 0;
  #isPumping = false;
  #isWaiting = false;
  #isHeld = false;

  constructor(connection: Connection, intercept: Intercept, fastPath: FastPathHandler | undefined) {
    this.#connection = connection;
    this.#intercept = intercept;
    this.#fastPath = fastPath;
  }

  start(): void {
    const { client, stream } = this.#connection;
    stream.on('readable', () => this.#pump());
    client._nextBatch = (error) => {
      if (!error) this.#finish();
      else if (!client.closed) client.emit('error', error);
    };
  }

  #await(handling: Promise<void>): void {
    const connection = this.#connection;
    connection.client._keepaliveTimer?.refresh();
    this.#intercepted += 1;
    const finish = (): void => {
      this.#intercepted -= 1;
      if (this.#intercepted === 0) this.#isWaiting = false;
      this.#finish();
    };
    handling.then(
      () => {
        // Stop reading from a client that does not read its acknowledgements.
        if (connection.stream.writableNeedDrain && this.#intercepted === 1) connection.stream.once('drain', finish);
        else finish();
      },
      (error: unknown) => disconnectFor(connection, error),
    );
  }

  #finish(): void {
    this.#unfinished -= 1;
    if (this.#unfinished === 0) this.#unfinishedBytes = 0;
    this.#fastPath?.slowDone();
    this.#pump();
  }

  #pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    const { stream } = this.#connection;
    while (this.#mayRead()) {
      const chunk = stream.read() as Buffer | null;
      if (chunk === null) break;
      const at = this.#feed(chunk);
      // Put the unread bytes back into the stream, which applies backpressure and delays its `end` event.
      if (at < chunk.length && !stream.destroyed) stream.unshift(chunk.subarray(at));
    }
    this.#isPumping = false;
  }

  #mayRead(): boolean {
    const { client, stream } = this.#connection;
    if (this.#isHeld) return false;
    return !stream.destroyed && !client.connecting && !this.#isWaiting && this.#unfinishedBytes < UNFINISHED_BYTES_MAX;
  }

  /** A chunk consists of whole, valid packets. Returns how many bytes were taken. */
  #feed(chunk: Buffer): number {
    let at = 0;
    while (at < chunk.length && this.#mayRead()) {
      const type = (chunk[at] as number) >> 4;
      this.#isWaiting = this.#intercepted > 0 && type !== SUBSCRIBE && type !== UNSUBSCRIBE && type !== DISCONNECT;
      if (this.#isWaiting || this.#awaitsSession(chunk[at] as number)) break;
      const end = packetEnd(chunk, at);
      this.#start(type, chunk.subarray(at, end));
      at = end;
    }
    return at;
  }

  /** QoS 2 and UNSUBSCRIBE depend on a session that is still on its way to this broker. */
  #awaitsSession(header: number): boolean {
    const { transfer } = this.#connection;
    if (transfer === undefined) return false;
    const type = header >> 4;
    if (type === PUBLISH ? (header & QOS_2_FLAG) === 0 : type !== PUBREL && type !== UNSUBSCRIBE) return false;
    this.#isHeld = true;
    void transfer.then(() => {
      this.#isHeld = false;
      this.#pump();
    });
    return true;
  }

  #start(type: number, packet: Buffer): void {
    const { client, stream, aliases } = this.#connection;
    const resolved = type === PUBLISH && aliases !== undefined ? aliases.resolve(packet) : packet;
    if ('error' in resolved) {
      stream.violate(resolved);
      return;
    }
    this.#unfinished += 1;
    this.#unfinishedBytes += resolved.length;
    const parsed = parse(resolved, { protocolVersion: client.version, bridgeMode: this.#connection.hasBridgeBit });
    if (parsed instanceof Error) {
      client.emit('error', parsed);
      return;
    }
    if (parsed.cmd === 'connect') this.#connection.hasBridgeBit = 'bridgeMode' in parsed && parsed.bridgeMode === true;
    const handling = this.#intercept(this.#connection, parsed, resolved);
    if (handling === undefined) client.handle(parsed);
    else this.#await(handling);
  }
}

/** Discards the packets that a closing connection has not read yet. Returns whether a normal DISCONNECT was among them. */
export function dropUnread({ stream }: Connection): boolean {
  for (let chunk: Buffer | null = stream.read(); chunk !== null; chunk = stream.read())
    for (let at = 0; at < chunk.length; at = packetEnd(chunk, at))
      if (chunk[at] === DISCONNECT << 4) {
        const reasonAt = varintEnd(chunk, at + 1);
        return reasonAt === packetEnd(chunk, at) || chunk[reasonAt] === 0;
      }
  return false;
}

/** The only state that the parser keeps from a connection's CONNECT. */
interface ParserSettings {
  protocolVersion: number;
  bridgeMode: boolean;
}

/** One parser serves all connections, since it only ever gets whole packets. */
const sharedParser = parser() as Parser & { settings: ParserSettings; error: Error | null };
let lastParsed: Packet | Error | undefined;
const keep = (result: Packet | Error): void => {
  lastParsed = result;
};
sharedParser.on('packet', keep).on('error', keep);

function parse(packet: Buffer, settings: ParserSettings): Packet | Error {
  sharedParser.settings = settings;
  lastParsed = undefined;
  const leftBytes = sharedParser.parse(packet);
  if (lastParsed !== undefined && leftBytes === 0) return lastParsed;
  // Set an error, which makes the shared parser reset itself, so that leftover bytes cannot start another client's packet.
  sharedParser.error ??= new Error('The packet is incomplete.');
  return sharedParser.error;
}

/** The offset after the packet at `start`. Scans the length field, because MQTT 3 allows it to be non-minimally encoded. */
function packetEnd(chunk: Buffer, start: number): number {
  let last = start + 1;
  while ((chunk[last] as number) >= 0x80) last++;
  return last + 1 + varintValue(chunk, start + 1);
}
