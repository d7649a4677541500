import type { Packet } from 'mqtt-packet';
import { varintValue } from '../../properties/index.ts';
import { DISCONNECT, PUBLISH, SUBSCRIBE, UNSUBSCRIBE } from '../validation/index.ts';
import type { Connection } from './connection.ts';
import { disconnectFor } from './replies.ts';

export interface PacketPumpOptions {
  connection: Connection;
  /** Handles a packet instead of Aedes, or returns undefined. Later packets wait for the promise. */
  intercept: (packet: Packet, bytes: Buffer) => Promise<void> | undefined;
  /** Called for each packet that is finished. */
  onDone: () => void;
}

/** After so many bytes, reading stops until their packets are finished. */
const UNFINISHED_BYTES_MAX = 64 * 1_024;

/**
 * Feeds a client's packets to Aedes in order. By itself Aedes starts all packets of a chunk at once, so that a PUBLISH overtakes
 * the SUBSCRIBE before it. Consecutive publishes still overlap, as do consecutive subscription changes: the journal orders them.
 */
export class PacketPump {
  readonly #options: PacketPumpOptions;
  #bytes: Buffer | undefined;
  #unfinished = 0;
  #unfinishedBytes = 0;
  #intercepted = 0;
  #isPumping = false;
  /** Whether the next packet waits for the intercepted ones. */
  #isWaiting = false;

  constructor(options: PacketPumpOptions) {
    this.#options = options;
  }

  /** Takes over the read loop of the Aedes client. */
  start(): void {
    const { client, stream } = this.#options.connection;
    const [handle] = client._parser.listeners('packet');
    client._parser.removeAllListeners('packet').on('packet', (packet) => {
      if (!this.#intercept(packet)) handle?.call(client._parser, packet);
    });
    stream.removeListener('readable', client._nextBatch).on('readable', () => this.#pump());
    client._parsingBatch = 0;
    client.resume = () => {};
    client._nextBatch = (error) => {
      if (!error) this.#finish();
      else if (!client.closed) client.emit('error', error);
    };
  }

  #intercept(packet: Packet): boolean {
    const { connection, intercept } = this.#options;
    const handling = intercept(packet, this.#bytes as Buffer);
    if (handling === undefined) return false;
    connection.client._keepaliveTimer?.refresh();
    this.#intercepted += 1;
    const finish = (): void => {
      this.#intercepted -= 1;
      if (this.#intercepted === 0) this.#isWaiting = false;
      this.#finish();
    };
    handling.then(
      () => {
        // A client that does not read its acknowledgements is not read either.
        if (connection.stream.writableNeedDrain && this.#intercepted === 1) connection.stream.once('drain', finish);
        else finish();
      },
      (error: unknown) => disconnectFor(connection, error),
    );
    return true;
  }

  #finish(): void {
    this.#unfinished -= 1;
    if (this.#unfinished === 0) this.#unfinishedBytes = 0;
    this.#options.onDone();
    this.#pump();
  }

  #pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    const { stream } = this.#options.connection;
    while (this.#mayRead()) {
      const chunk = stream.read() as Buffer | null;
      if (chunk === null) break;
      const at = this.#feed(chunk);
      // Back in the stream, the rest exerts backpressure and delays the end of the connection.
      if (at < chunk.length && !stream.destroyed) stream.unshift(chunk.subarray(at));
    }
    this.#isPumping = false;
  }

  #mayRead(): boolean {
    const { client, stream } = this.#options.connection;
    return !stream.destroyed && !client.connecting && !this.#isWaiting && this.#unfinishedBytes < UNFINISHED_BYTES_MAX;
  }

  /** A chunk consists of whole, valid packets. Returns how many bytes were taken. */
  #feed(chunk: Buffer): number {
    let at = 0;
    while (at < chunk.length && this.#mayRead()) {
      const type = (chunk[at] as number) >> 4;
      this.#isWaiting = this.#intercepted > 0 && type !== SUBSCRIBE && type !== UNSUBSCRIBE && type !== DISCONNECT;
      if (this.#isWaiting) break;
      const end = packetEnd(chunk, at);
      this.#start(type, chunk.subarray(at, end));
      at = end;
    }
    return at;
  }

  #start(type: number, packet: Buffer): void {
    const { client, stream, aliases } = this.#options.connection;
    const resolved = type === PUBLISH && aliases !== undefined ? aliases.resolve(packet) : packet;
    if ('error' in resolved) {
      stream.violate(resolved);
      return;
    }
    this.#unfinished += 1;
    this.#unfinishedBytes += resolved.length;
    this.#bytes = resolved;
    client._parser.parse(resolved);
    this.#bytes = undefined;
  }
}

/** MQTT 3 allows a remaining length that is not minimally encoded. */
function packetEnd(chunk: Buffer, start: number): number {
  let last = start + 1;
  while ((chunk[last] as number) >= 0x80) last++;
  return last + 1 + varintValue(chunk, start + 1);
}
