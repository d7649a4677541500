import { ReplayWindow } from '../feed/index.ts';
import { isReserved, topicFault } from '../mqtt/auth/index.ts';
import { skippedBytes } from '../mqtt/validation/index.ts';
import { encodedBytes } from '../properties/index.ts';
import type { EchoMemory, LoopBreaker } from './loop-guard.ts';
import { HOPS_MAX } from './path.ts';
import type { BridgeCounters, BridgePort } from './port.ts';
import { fromPacketProperties, type PacketProperties } from './properties.ts';
import type { Routes } from './routes.ts';

export interface InMessage {
  topic: string;
  payload: Buffer;
  qos: 0 | 1 | 2;
  retain: boolean;
  path: readonly string[];
  properties?: PacketProperties | undefined;
}

export interface InboxOptions {
  clientId: string;
  port: BridgePort;
  routes: Routes;
  breaker: LoopBreaker;
  counters: BridgeCounters;
  monotonicMs: () => number;
  wallMs: () => number;
}

export class Inbox {
  readonly replays = new ReplayWindow();
  readonly #options: InboxOptions;

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  /** Resolves when the message may be acknowledged: it is durable or was discarded. Rejects on a disk error. */
  async take({ topic: remoteTopic, ...rest }: InMessage, echoes: EchoMemory | undefined): Promise<void> {
    const { clientId, port, routes, breaker, counters, monotonicMs } = this.#options;
    const topic = routes.toLocal(remoteTopic);
    // Reject invalid topics, which MQTT.js lets through: a wildcard in one would close every broker link that it reaches.
    const isTopic = topic !== undefined && !topic.startsWith('$') && !/[+#\0]/.test(topic);
    const properties = rest.properties && fromPacketProperties(rest.properties, this.#options.wallMs());
    if (
      !isTopic ||
      isReserved(topic) ||
      properties === 'invalid' ||
      topicFault(topic) !== undefined ||
      rest.payload.length + encodedBytes(properties) > port.packetBytesMax
    ) {
      counters.invalid += 1;
      return;
    }
    const { path, payload } = rest;
    const hasBeenHere = path.includes(port.nodeName()) || path.length >= HOPS_MAX;
    if (hasBeenHere || echoes?.isEcho(remoteTopic, payload, monotonicMs())) {
      counters.loop += 1;
      return;
    }
    breaker.cameIn(topic, payload, monotonicMs());
    await port.publish(clientId, { ...rest, topic, properties, replays: this.replays });
    counters[skippedBytes(payload) ? 'invalid' : 'received'] += 1;
  }
}
