import type { MqttClient } from 'mqtt';
import { pubacks } from './pubacks.ts';
import { PublishScanner } from './publish-scanner.ts';

export interface PublishReaderOptions {
  /**
   * Handles a message. The promise resolves when it may be acknowledged (undefined: immediately), and rejects to have it
   * redelivered. Consecutive messages with the same promise are acknowledged together, which is much cheaper.
   */
  take: (topic: string, payload: Buffer, isRetained: boolean) => Promise<void> | undefined;
  /** Called when `take` fails. The connection is then closed, so that the broker redelivers unacknowledged messages. */
  onFault: (error: unknown) => void;
  /** Reading pauses at this many unacknowledged messages. */
  inFlightMax: number;
}

/**
 * Parses PUBLISH packets directly, bypassing MQTT.js, which is ten times slower. MQTT.js gets all other packets, and emits no
 * `message`. Call before `connect()`, on an MQTT 3.1.1 client with `manualConnect`.
 *
 * PUBACKs keep message order (MQTT-4.6.0-2) if the promises resolve in order. Those for a closed connection are dropped, since
 * the next one reuses packet ids.
 */
export function readPublishes(client: MqttClient, options: PublishReaderOptions): void {
  const buildStream = client['streamBuilder'];
  client['streamBuilder'] = (own: MqttClient) => {
    const stream: Stream = buildStream(own);
    const connection = new Connection(stream, options);
    // MQTT.js reads by piping the stream, so intercept that.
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
  /** The packet ids whose PUBACKs go out in the next socket write. */
  #acknowledged: number[] = [];

  constructor(stream: Stream, options: PublishReaderOptions) {
    this.#stream = stream;
    this.#options = options;
  }

  /** Returns the packets that MQTT.js must handle. */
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
    // Close the group, so that later messages start a new one even if `take` returns the same, already resolved promise.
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
    // Flush in a microtask, by which time all messages of one fsync have resolved, so that their PUBACKs share one write.
    if (this.#acknowledged.length === 0) queueMicrotask(() => this.#flush());
    for (const packetId of packetIds) if (packetId > 0) this.#acknowledged.push(packetId);
  }

  #flush(): void {
    const packets = pubacks(this.#acknowledged);
    this.#acknowledged = [];
    if (packets.length > 0 && this.#stream.writable) this.#stream.write(packets);
  }
}
