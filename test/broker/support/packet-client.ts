import net from 'node:net';
import {
  generate,
  type IConnackPacket,
  type IConnectPacket,
  type IPublishPacket,
  type ISubscription,
  type Packet,
  parser,
} from 'mqtt-packet';
import { expect } from 'vitest';
import { cleanup, OPERATOR } from './harness.ts';

type Event = Packet | { cmd: 'closed' };

export function connectPacket(parts: Partial<IConnectPacket> = {}): IConnectPacket {
  const account = { username: OPERATOR.username, password: Buffer.from(OPERATOR.password) };
  return { cmd: 'connect', protocolVersion: 5, clientId: '', clean: true, keepalive: 0, ...account, ...parts };
}

export function publishPacket(topic: string, payload: string, parts: Partial<IPublishPacket> = {}): IPublishPacket {
  return { cmd: 'publish', topic, payload, qos: 1, messageId: 1, retain: false, dup: false, ...parts };
}

/** A client that acknowledges nothing by itself, for tests of exact packet sequences. */
export class PacketClient {
  readonly socket: net.Socket;
  connack: IConnackPacket | undefined;
  readonly #options: { protocolVersion: number };
  readonly #events: Event[] = [];
  #wake = (): void => {};

  constructor(port: number, protocolVersion = 5) {
    this.#options = { protocolVersion };
    const push = (event: Event): void => {
      this.#events.push(event);
      this.#wake();
    };
    const incoming = parser(this.#options).on('packet', push);
    this.socket = net.connect({ port, host: '127.0.0.1', noDelay: true });
    this.socket
      .on('data', (chunk) => incoming.parse(chunk))
      .on('error', () => {})
      .on('close', () => push({ cmd: 'closed' }));
    cleanup(() => this.socket.destroy());
  }

  static async open(port: number, parts: Partial<IConnectPacket> = {}): Promise<PacketClient> {
    const client = new PacketClient(port, parts.protocolVersion);
    client.connack = await client.send(connectPacket(parts)).next('connack');
    return client;
  }

  /** Writes the packets as one chunk. */
  send(...packets: (Packet | Buffer)[]): this {
    this.socket.write(
      Buffer.concat(packets.map((each) => (Buffer.isBuffer(each) ? each : generate(each, this.#options)))),
    );
    return this;
  }

  /** The next packet, which must be of this type. */
  async next<C extends Event['cmd']>(cmd: C): Promise<Extract<Event, { cmd: C }>> {
    if (this.#events.length === 0)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    const event = this.#events.shift();
    expect(event?.cmd).toBe(cmd);
    return event as Extract<Event, { cmd: C }>;
  }

  async message(): Promise<IPublishPacket> {
    const packet = await this.next('publish');
    return { ...packet, payload: packet.payload.toString() };
  }

  async subscribe(topic: string, options: Partial<ISubscription> = {}, subscriptionIdentifier?: number): Promise<this> {
    const properties = subscriptionIdentifier === undefined ? {} : { subscriptionIdentifier };
    this.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos: 1, ...options }], properties });
    expect((await this.next('suback')).granted).toEqual([options.qos ?? 1]);
    return this;
  }

  async publish(...args: Parameters<typeof publishPacket>): Promise<void> {
    expect((await this.send(publishPacket(...args)).next('puback')).reasonCode ?? 0).toBeLessThan(0x80);
  }

  /** Asserts that the broker has sent nothing else so far. */
  async expectIdle(): Promise<void> {
    await this.send({ cmd: 'pingreq' }).next('pingresp');
  }

  async disconnect(reasonCode = 0, properties = {}): Promise<void> {
    await this.send({ cmd: 'disconnect', reasonCode, properties }).next('closed');
  }
}
