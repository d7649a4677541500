import { type Clock, delay } from '../../../../core/base/time/index.ts';
import { meshTopic } from '../../../../core/protocol/index.ts';
import { Connection } from '../../broker/load/connection.ts';
import { publishPacket } from './packet.ts';
import type { FleetSpec, Published, Stretch } from './spec.ts';

const TICK_MS = 5;
/** Limit on unacknowledged readings per connection. Further readings wait, and keep their original timestamps. */
const IN_FLIGHT_MAX = 1_000;
const PACKET_IDS = 65_535;
/** Time to wait for acknowledgements after the last reading. */
const ACKNOWLEDGED_MS_MAX = 10_000;

interface Client {
  connection: Connection;
  inFlight: number;
  packetId: number;
  /** Packets for the next write. */
  packets: Buffer[];
}

/** Devices that publish at a steady rate regardless of latency. Several share a connection, as behind a radio bridge. */
export class Fleet {
  readonly #clients: Client[] = [];
  readonly #connect: (() => Client)[];
  readonly #topics: readonly Buffer[];
  readonly #clock: Clock;
  readonly #isTasmota: boolean;
  #acknowledged = 0;

  constructor(spec: FleetSpec, clock: Clock, onClose: (reason: string) => void) {
    const { ports, ca, username, password, site, devices, connections } = spec;
    this.#clock = clock;
    this.#topics = devices.map((device) =>
      Buffer.from(spec.isTasmota ? `tele/${device}/SENSOR` : meshTopic(site, device, 'state')),
    );
    this.#isTasmota = spec.isTasmota ?? false;
    this.#connect = Array.from({ length: connections }, (_, index) => () => {
      const port = ports[index % ports.length] as number;
      const puback = (): void => {
        client.inFlight--;
        this.#acknowledged++;
      };
      const handler = { publish: () => {}, puback };
      const clientId = `${username}/bench-${index}`;
      const connection = new Connection({ port, ca, clientId, username, password, handler, onRead: () => {}, onClose });
      const client: Client = { connection, inFlight: 0, packetId: 0, packets: [] };
      return client;
    });
  }

  async open(): Promise<void> {
    // Connect sequentially: brokers run the slow password hash once and cache it, and they limit pre-auth connections.
    for (const connect of this.#connect) {
      const client = connect();
      this.#clients.push(client);
      await client.connection.open();
    }
  }

  /** Resolves when everything is acknowledged, or on timeout. */
  async publish(stretch: Stretch): Promise<Published> {
    const { startMs, perSecond, durationMs } = stretch;
    const total = Math.round((perSecond * durationMs) / 1_000);
    const before = this.#acknowledged;
    await delay(this.#clock, Math.max(0, startMs - this.#clock.wallMs()));
    const fromMs = this.#clock.monotonicMs();
    let sent = 0;
    while (sent < total) {
      const elapsedMs = this.#clock.monotonicMs() - fromMs;
      // Abort if sending falls this far behind.
      if (elapsedMs > durationMs + ACKNOWLEDGED_MS_MAX) break;
      sent = this.#sendUntil(Math.min(total, Math.floor((elapsedMs * perSecond) / 1_000)), sent, stretch);
      await delay(this.#clock, TICK_MS);
    }
    const deadlineMs = this.#clock.monotonicMs() + ACKNOWLEDGED_MS_MAX;
    while (this.#acknowledged - before < sent && this.#clock.monotonicMs() < deadlineMs) {
      await delay(this.#clock, TICK_MS);
    }
    return { sent, acknowledged: this.#acknowledged - before };
  }

  /** Sends the readings numbered `sent` to `due`, as far as the in-flight limit allows. Returns the next reading's number. */
  #sendUntil(due: number, sent: number, { boot, startMs, perSecond }: Stretch): number {
    let nth = sent;
    for (; nth < due; nth++) {
      const device = nth % this.#topics.length;
      const client = this.#clients[device % this.#clients.length] as Client;
      if (client.inFlight >= IN_FLIGHT_MAX) break;
      client.inFlight++;
      client.packetId = (client.packetId % PACKET_IDS) + 1;
      const seq = Math.floor(nth / this.#topics.length) + 1;
      const tsMs = startMs + Math.floor((nth * 1_000) / perSecond);
      client.packets.push(
        publishPacket(
          { topic: this.#topics[device] as Buffer, boot, seq, tsMs, nth, isTasmota: this.#isTasmota },
          client.packetId,
        ),
      );
    }
    for (const client of this.#clients) {
      if (client.packets.length === 0) continue;
      client.connection.socket.write(Buffer.concat(client.packets));
      client.packets = [];
    }
    return nth;
  }
}
