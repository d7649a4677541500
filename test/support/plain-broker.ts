import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { Aedes } from 'aedes';
import { parseMeshTopic, parseReading } from '../../core/protocol/index.ts';
import { freePort } from './free-port.ts';
import { parseSenml } from './senml.ts';

/** A message that the broker received for a device. */
export interface Received {
  device: string;
  kind: string;
  payload: string;
  retain: boolean;
}

/**
 * A bare in-process Aedes for device tests. It records messages, and can be killed (losing connections and state) and restarted
 * on the same port.
 */
export class PlainBroker {
  readonly received: Received[] = [];
  #server: Server | undefined;
  #aedes: Aedes | undefined;
  readonly #sockets = new Set<Socket>();
  /** Withheld PUBACKs of readings, or undefined when not holding. */
  #held: (() => void)[] | undefined;
  port = 0;

  get url(): string {
    return `mqtt://127.0.0.1:${this.port}`;
  }

  async start(): Promise<this> {
    const aedes = await Aedes.createBroker();
    aedes.on('publish', (packet, client) => {
      const topic = parseMeshTopic(packet.topic);
      // Record wills, which have no client either, but not the readings that the broker itself publishes.
      if (topic === undefined || (client === null && topic.kind === 'state')) return;
      this.received.push({
        device: topic.device,
        kind: topic.kind,
        payload: packet.payload.toString(),
        retain: packet.retain,
      });
    });
    aedes.authorizePublish = (_client, { topic }, done) => {
      if (this.#held === undefined || parseMeshTopic(topic)?.kind !== 'state') done(null);
      else this.#held.push(() => done(null));
    };
    const server = createServer((socket) => {
      this.#sockets.add(socket);
      socket.on('close', () => this.#sockets.delete(socket));
      aedes.handle(socket);
    });
    this.port ||= await freePort();
    server.listen(this.port, '127.0.0.1');
    await once(server, 'listening');
    this.#server = server;
    this.#aedes = aedes;
    return this;
  }

  /** Withholds the PUBACKs of readings until the returned function is called. */
  hold(): () => void {
    const held: (() => void)[] = [];
    this.#held = held;
    return () => {
      this.#held = undefined;
      for (const acknowledge of held) acknowledge();
    };
  }

  /** Publishes as the broker itself. */
  async say(topic: string, payload: string, { retain = false } = {}): Promise<void> {
    const packet = { cmd: 'publish', topic, payload, qos: 0, retain, dup: false } as const;
    await new Promise<void>((resolve) => this.#aedes?.publish(packet, () => resolve()));
  }

  /** Drops every connection, as SIGKILL would. `received` is kept. */
  async kill(): Promise<void> {
    const server = this.#server;
    const aedes = this.#aedes;
    this.#server = undefined;
    this.#aedes = undefined;
    if (server === undefined || aedes === undefined) return;
    const closed = once(server, 'close');
    server.close();
    for (const socket of this.#sockets) socket.destroy();
    await closed;
    await new Promise<void>((resolve) => aedes.close(() => resolve()));
  }

  /** The distinct readings, by device, boot and sequence number, with the payloads seen for each. */
  readings(): Map<string, Set<string>> {
    const readings = new Map<string, Set<string>>();
    for (const { device, kind, payload } of this.received) {
      for (const reading of payloadsOf(kind, payload)) {
        const { boot, seq } = parseReading(Buffer.from(reading), Number.MAX_SAFE_INTEGER);
        const key = `${device}/${boot}/${seq}`;
        readings.set(key, (readings.get(key) ?? new Set()).add(reading));
      }
    }
    return readings;
  }
}

/** The payloads of the readings in a message. */
export function payloadsOf(kind: string, payload: string): string[] {
  if (kind === 'state') return [payload];
  return kind === 'backfill' ? parseSenml(Buffer.from(payload), 0).map((reading) => JSON.stringify(reading)) : [];
}
