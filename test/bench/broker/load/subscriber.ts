import { Connection, type ConnectionOptions } from './connection.ts';
import { readStamp } from './telemetry.ts';

export interface SubscriberOptions
  extends Pick<ConnectionOptions, 'port' | 'clientId' | 'username' | 'password' | 'protocolVersion' | 'ca'> {
  /** Offset of the timestamp in a payload. */
  stampAt: number;
  /** Latency is sampled from every nth message. */
  sampleEvery: number;
  onSample(stampUs: number): void;
  /** Called with the number of messages in one read. */
  onDelivered(messages: number): void;
  onClose(reason: string): void;
}

const PUBACK_HEADER = 0x40_02;

/** A client that receives messages and acknowledges each read's batch with one write. */
export class Subscriber {
  readonly connection: Connection;
  readonly #options: SubscriberOptions;
  /** Packet ids in the current read. */
  readonly #ids: number[] = [];
  #messages = 0;
  #total = 0;

  constructor(options: SubscriberOptions) {
    this.#options = options;
    const publish = (buffer: Buffer, payloadAt: number, qos: number, idAt: number): void => {
      this.#messages += 1;
      if (qos > 0) this.#ids.push(buffer.readUInt16BE(idAt));
      this.#total += 1;
      if (this.#total % options.sampleEvery === 0) options.onSample(readStamp(buffer, payloadAt + options.stampAt));
    };
    this.connection = new Connection({
      ...options,
      handler: { publish, puback: () => {} },
      onRead: () => this.#onRead(),
    });
  }

  #onRead(): void {
    if (this.#ids.length > 0) {
      const acks = Buffer.allocUnsafe(4 * this.#ids.length);
      for (let i = 0; i < this.#ids.length; i++) {
        acks.writeUInt16BE(PUBACK_HEADER, 4 * i);
        acks.writeUInt16BE(this.#ids[i] as number, 4 * i + 2);
      }
      this.#ids.length = 0;
      this.connection.socket.write(acks);
    }
    const messages = this.#messages;
    this.#messages = 0;
    if (messages > 0) this.#options.onDelivered(messages);
  }
}
