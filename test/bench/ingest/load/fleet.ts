import { meshTopic } from '../../../../core/protocol/index.ts';
import { type Clock, delay } from '../../../../core/time/index.ts';
import { Connection } from '../../broker/load/connection.ts';
import { publishPacket } from './packet.ts';
import type { FleetSpec, Published, Stretch } from './spec.ts';

const TICK_MS = 5;
/** Of one connection; beyond it readings wait for an acknowledgement, with the stamps that they have. */
const IN_FLIGHT_MAX = 1_000;
const PACKET_IDS = 65_535;
/** After the last reading, for the acknowledgements that are still to come. */
const ACKNOWLEDGED_MS_MAX = 10_000;

interface Client {
  connection: Connection;
  inFlight: number;
  packetId: number;
  /** What goes out with the next write. */
  packets: Buffer[];
}

/** Devices that publish at a steady rate, however late the answers are. Several share a connection, as behind a radio's bridge. */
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
    // One after the other: brokers hash a password at length once, and remember the outcome. They also limit the
    // connections that have not logged in.
    for (const connect of this.#connect) {
      const client = connect();
      this.#clients.push(client);
      await client.connection.open();
    }
  }

  /** Resolves when everything is acknowledged, or nothing more is to be expected. */
  async publish(stretch: Stretch): Promise<Published> {
    const { startMs, perSecond, durationMs } = stretch;
    const total = Math.round((perSecond * durationMs) / 1_000);
    const before = this.#acknowledged;
    await delay(this.#clock, Math.max(0, startMs - this.#clock.wallMs()));
    const fromMs = this.#clock.monotonicMs();
    let sent = 0;
    while (sent < total) {
      const elapsedMs = this.#clock.monotonicMs() - fromMs;
      // Who cannot get rid of its readings for so long is not going to.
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

  /** Sends the readings from `sent` to `due` as far as there is room; returns where the next one begins. */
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
