import type { MqttClient } from 'mqtt';
import { pubacks } from './pubacks.ts';
import { PublishScanner } from './publish-scanner.ts';

export interface PublishReaderOptions {
  /**
   * Takes a message. The promise resolves when it may be acknowledged, and rejects when it has to be delivered again; undefined: at once.
   * Messages in a row that are given the same promise are acknowledged together, which costs a fraction.
   */
  take: (topic: string, payload: Buffer, isRetained: boolean) => Promise<void> | undefined;
  /** Told of what `take` throws, or rejects with. The connection is then cut, so that the broker delivers again what was not acknowledged. */
  onFault: (error: unknown) => void;
  /** Messages taken and not yet acknowledged; at the bound nothing more is read from the connection. */
  inFlightMax: number;
}

/**
 * Reads the messages of an MQTT.js client past it: many in one go, and in a tenth of the time. MQTT.js gets all other packets, and emits no
 * `message`. To be called before `connect()`, on a client of MQTT 3.1.1 with `manualConnect`.
 *
 * PUBACKs leave in the order of the messages (MQTT-4.6.0-2) when their promises resolve in order. Those of a connection that is gone are dropped: on
 * the next one the same packet id means another message.
 */
export function readPublishes(client: MqttClient, options: PublishReaderOptions): void {
  const buildStream = client['streamBuilder'];
  client['streamBuilder'] = (own: MqttClient) => {
    const stream: Stream = buildStream(own);
    const connection = new Connection(stream, options);
    // It is how MQTT.js reads.
    stream.pipe = <Into extends NodeJS.WritableStream>(into: Into): Into => {
      stream.on('data', (chunk: Buffer) => {
        for (const packet of connection.read(chunk)) into.write(packet);
      });
      return into;
    };
    return stream;
  };
}

type Stream = MqttClient['stream'];

/** Messages that are acknowledged together. */
interface Group {
  isDurable: Promise<void>;
  packetIds: number[];
}

class Connection {
  readonly #stream: Stream;
  readonly #options: PublishReaderOptions;
  readonly #scanner = new PublishScanner((topic, payload, packetId, isRetained) =>
    this.#take(topic, payload, packetId, isRetained),
  );
  #newest: Group | undefined;
  #inFlight = 0;
  /** Packet ids that go out with the next write. */
  #acknowledged: number[] = [];

  constructor(stream: Stream, options: PublishReaderOptions) {
    this.#stream = stream;
    this.#options = options;
  }

  /** Returns the packets that are not for `take`. */
  read(chunk: Buffer): Buffer[] {
    const others = this.#scanner.feed(chunk);
    if (this.#inFlight >= this.#options.inFlightMax) this.#stream.pause();
    return others;
  }

  #take(topic: string, payload: Buffer, packetId: number, isRetained: boolean): void {
    if (this.#stream.destroyed) return;
    let isDurable: Promise<void> | undefined;
    try {
      isDurable = this.#options.take(topic, payload, isRetained);
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (isDurable === undefined) {
      if (packetId > 0) this.#acknowledge([packetId]);
      return;
    }
    this.#inFlight++;
    if (this.#newest?.isDurable === isDurable) {
      this.#newest.packetIds.push(packetId);
      return;
    }
    const group = { isDurable, packetIds: [packetId] };
    this.#newest = group;
    isDurable.then(
      () => this.#done(group),
      (error: unknown) => this.#fail(error),
    );
  }

  #done(group: Group): void {
    // Whoever took them may give out the same promise no more.
    if (this.#newest === group) this.#newest = undefined;
    this.#inFlight -= group.packetIds.length;
    this.#acknowledge(group.packetIds);
    if (this.#inFlight < this.#options.inFlightMax && this.#stream.isPaused()) this.#stream.resume();
  }

  #fail(error: unknown): void {
    this.#options.onFault(error);
    this.#stream.destroy();
  }

  #acknowledge(packetIds: readonly number[]): void {
    // What was synced together resolves one after the other, before this.
    if (this.#acknowledged.length === 0) queueMicrotask(() => this.#flush());
    for (const packetId of packetIds) if (packetId > 0) this.#acknowledged.push(packetId);
  }

  #flush(): void {
    const packets = pubacks(this.#acknowledged);
    this.#acknowledged = [];
    if (packets.length > 0 && this.#stream.writable) this.#stream.write(packets);
  }
}
