import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import type { TimeTopics } from '../messages/index.ts';
import type { CarriedProbesOptions } from './carried-probes.ts';
import { addCounters } from './counters.ts';
import { MqttProbes } from './mqtt-probes.ts';
import { ProbePaths } from './probe-paths.ts';
import { ProbeSocket } from './socket/probe-socket.ts';
import { TransportProbes } from './transport-probes.ts';
import type { ProbeCounters, ProbePeer, Refusal } from './types.ts';

export interface ProbeTransports {
  /** UDP address on which to answer peers' probes. */
  listen: { host: string; port: number };
  transport: Transport;
  topics: TimeTopics;
}

/** Sends clock probes to each peer over the best working transport (UDP, TCP or MQTT), and answers probes on all three. */
export class GatewayProbes {
  readonly #socket: ProbeSocket;
  readonly #carried: (TransportProbes | MqttProbes)[];
  readonly #paths: ProbePaths;
  readonly #log: Logger;
  #isSocketDeferred = false;

  constructor(
    end: CarriedProbesOptions & { random: Random; log: Logger },
    { listen, transport, topics }: ProbeTransports,
  ) {
    this.#log = end.log;
    this.#socket = new ProbeSocket({ ...end, listen });
    const tcp = new TransportProbes({ ...end, transport });
    const mqtt = new MqttProbes({
      ...end,
      publish: (topic, payload) => topics.publish(topic, payload),
      onMessage: (topic, listener) => topics.onMessage(topic, listener),
    });
    this.#carried = [tcp, mqtt];
    const sources = [
      { path: 'udp' as const, source: this.#socket },
      { path: 'tcp' as const, source: tcp },
      { path: 'mqtt' as const, source: mqtt },
    ];
    this.#paths = new ProbePaths({ sources, clock: end.clock });
  }

  /** Rejects with PORT_TAKEN or PORT_UNUSABLE. A lone gateway defers starting the socket thread until it has a peer. */
  async start(isAlone = false): Promise<void> {
    this.#isSocketDeferred = isAlone;
    if (!isAlone) await this.#socket.start();
    for (const probes of this.#carried) probes.start();
  }

  async stop(): Promise<void> {
    for (const probes of this.#carried) probes.stop();
    await this.#socket.stop();
  }

  get port(): number | undefined {
    return this.#socket.port;
  }

  setPeers(peers: readonly ProbePeer[]): void {
    this.#paths.setPeers(peers);
    if (!this.#isSocketDeferred || peers.length === 0) return;
    this.#isSocketDeferred = false;
    this.#socket.start().catch((err: unknown) => this.#log.error({ err }, 'cannot probe clocks over UDP'));
  }

  probe(peer: string, count: number, spacingMs: number): void {
    this.#paths.probe(peer, count, spacingMs);
  }

  onExchange: ProbePaths['onExchange'] = (listener) => this.#paths.onExchange(listener);

  counters(): ProbeCounters {
    return this.#carried.reduce((sum, source) => addCounters(sum, source.counters()), this.#socket.counters());
  }

  refusals(): Refusal[] {
    return [this.#socket, ...this.#carried].flatMap((source) => source.refusals());
  }
}
