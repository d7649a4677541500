import { seededRandom } from '../../../../core/base/random/index.ts';
import { delay, systemClock } from '../../../../core/base/time/index.ts';
import { Publisher } from './publisher.ts';
import type { LoadSpec } from './spec.ts';
import { Subscriber } from './subscriber.ts';
import { telemetry } from './telemetry.ts';

const FILTER = 'mesh/v1/bench/+/state';
/** Latency is sampled from every nth message. A prime, so that sampling does not align with the publishers' in-flight windows. */
const SAMPLE_EVERY = 17;
/**
 * Limit on undelivered messages. A broker that acknowledges faster than it delivers is thus measured by its delivery rate, not by
 * how much it can queue.
 */
const UNDELIVERED_MAX = 10_000;
const LOGINS_AT_ONCE = 20;
const PROBE_INTERVAL_MS = 50;
const PROBES_MAX = 200;
/** After this much silence, no probe is still in flight. */
const QUIET_MS = 200;

export interface TrafficOptions {
  spec: LoadSpec;
  onLatency(latencyUs: number): void;
  onDelivered(): void;
  onFailure(reason: string): void;
}

/** The clients and messages of one run. */
export class Traffic {
  readonly #options: TrafficOptions;
  readonly #publishers: Publisher[];
  readonly #subscribers: Subscriber[];
  readonly #startedMs = performance.now();
  #isSending = false;
  #isPumpDue = false;
  /** Round-robin position among the publishers. */
  #turn = 0;
  /** Messages still to be sent. */
  #budget = Number.POSITIVE_INFINITY;
  #isBounded = true;
  published = 0;
  delivered = 0;

  constructor(options: TrafficOptions) {
    this.#options = options;
    const { spec, onFailure: onClose } = options;
    const { publishPort, subscribePort, username, password, qos, payloadBytes, window, topicsPerPublisher } = spec;
    const { protocolVersion, ca } = spec;
    const common = { protocolVersion, ca, username, password, onClose };
    const random = seededRandom(spec.seed);
    const { stampAt } = telemetry(payloadBytes, random);
    const onRoom = (): void => this.#pumpSoon();
    this.#publishers = Array.from({ length: spec.publishers }, (_, index) => {
      const topics = Array.from({ length: topicsPerPublisher }, (_, device) => topicOf(index, device));
      const sheet = { protocolVersion, topics, qos, payloadBytes, random: random.fork(`${index}`) };
      return new Publisher({ ...common, port: publishPort, clientId: `bench-pub-${index}`, sheet, window, onRoom });
    });
    this.#subscribers = Array.from({ length: spec.subscribers }, (_, index) => {
      return new Subscriber({
        ...common,
        port: subscribePort,
        clientId: `bench-sub-${index}`,
        // In MQTT 5, an empty property block precedes the payload.
        stampAt: stampAt + (protocolVersion === 5 ? 1 : 0),
        sampleEvery: SAMPLE_EVERY,
        onSample: (stampUs) => options.onLatency(this.#elapsedUs() - stampUs),
        onDelivered: (messages) => {
          this.delivered += messages;
          options.onDelivered();
          this.#pumpSoon();
        },
      });
    });
  }

  /** Connects all clients, probes until messages reach every subscriber, and waits for the probes to drain. */
  async open(): Promise<void> {
    const { qos } = this.#options.spec;
    const connections = [...this.#subscribers, ...this.#publishers].map(({ connection }) => connection);
    // Connect one client first: brokers run the slow password hash once and cache the result.
    await connections[0]?.open();
    for (let at = 1; at < connections.length; at += LOGINS_AT_ONCE) {
      await Promise.all(connections.slice(at, at + LOGINS_AT_ONCE).map((connection) => connection.open()));
    }
    await Promise.all(this.#subscribers.map(({ connection }) => connection.subscribe(FILTER, qos)));
    for (let tries = 0; this.delivered < this.#subscribers.length; tries++) {
      if (tries === PROBES_MAX) throw new Error('No message reaches the subscribers.');
      this.#publishers[0]?.send(1, this.#elapsedUs());
      await delay(systemClock, PROBE_INTERVAL_MS);
    }
    for (let before = -1; before !== this.delivered;) {
      before = this.delivered;
      await delay(systemClock, QUIET_MS);
    }
    this.delivered = 0;
    this.published = 0;
  }

  /** Sends indefinitely, or exactly `messages` without waiting for deliveries. */
  start(messages?: number): void {
    this.#isSending = true;
    this.#isBounded = messages === undefined;
    this.#budget = messages ?? Number.POSITIVE_INFINITY;
    this.#pump();
  }

  stop(): void {
    this.#isSending = false;
  }

  get undelivered(): number {
    return this.published * this.#subscribers.length - this.delivered;
  }

  get unacknowledged(): number {
    return this.#publishers.reduce((sum, { inFlight }) => sum + inFlight, 0);
  }

  close(): void {
    for (const { connection } of [...this.#publishers, ...this.#subscribers]) {
      connection.socket.removeAllListeners('close').destroy();
    }
  }

  #elapsedUs(): number {
    return (performance.now() - this.#startedMs) * 1_000;
  }

  /** Defers sending until this event-loop turn's reads are handled, to batch the writes. */
  #pumpSoon(): void {
    if (this.#isPumpDue || !this.#isSending) return;
    this.#isPumpDue = true;
    setImmediate(() => {
      this.#isPumpDue = false;
      if (this.#isSending) this.#pump();
    });
  }

  #pump(): void {
    const elapsedUs = this.#elapsedUs();
    const bound = this.#isBounded ? UNDELIVERED_MAX - this.undelivered : Number.POSITIVE_INFINITY;
    let room = Math.min(this.#budget, Math.floor(bound / this.#subscribers.length));
    for (let i = 0; i < this.#publishers.length && room > 0; i++) {
      const sent = (this.#publishers[this.#turn] as Publisher).send(room, elapsedUs);
      this.#turn = (this.#turn + 1) % this.#publishers.length;
      room -= sent;
      this.#budget -= sent;
      this.published += sent;
    }
  }
}

function topicOf(publisher: number, device: number): string {
  const number = (value: number): string => String(value).padStart(3, '0');
  return `mesh/v1/bench/d${number(publisher)}-${number(device)}/state`;
}
