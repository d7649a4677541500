import type { Logger } from 'pino';
import type { Clock } from '../../core/base/time/index.ts';
import { Forwarder } from './forwarder.ts';
import type { InterestTable } from './interest/index.ts';
import type { LinkLimits } from './limits.ts';
import type { Neighbour } from './neighbour.ts';
import type { FederationPort } from './port.ts';
import { FollowedTopics, Inflow, Outflow, VolatileOutflow } from './stream/index.ts';
import { StreamCounters } from './stream-counters.ts';
import type { LinkStateDatabase, Routes } from './topology/index.ts';
import type { DataFrame, Datagram } from './wire/index.ts';

export interface StreamsOptions {
  port: FederationPort;
  limits: LinkLimits;
  clock: Clock;
  log: Logger;
  interest: InterestTable;
  database: LinkStateDatabase;
  /** Whether a broker's filters are up to date. */
  isCurrent: (node: string) => boolean;
  neighbourOf: (peer: string) => Neighbour | undefined;
  /** Called when a destination has received more than this journal holds, so the data folder was rolled back. */
  onRollback: (node: string) => void;
  onAdvanced: (node: string) => void;
  onDatagram: (datagram: Datagram) => void;
}

/** The data plane: outgoing streams, incoming streams and transit traffic. */
export class Streams {
  readonly outflow: Outflow;
  readonly volatile: VolatileOutflow;
  readonly followed: FollowedTopics;
  readonly inflow: Inflow;
  readonly forwarder: Forwarder;
  readonly counters: StreamCounters;
  readonly #port: FederationPort;
  #unsubscribes: (() => void)[] = [];

  constructor(options: StreamsOptions) {
    const { port, limits, clock, log, interest, database, isCurrent, neighbourOf, onRollback, onAdvanced, onDatagram } =
      options;
    const { brokerId } = port;
    this.#port = port;
    const routes = (): Routes => database.routes();
    this.counters = new StreamCounters({
      port,
      log,
      countersOf: (neighbour) => neighbourOf(neighbour)?.counters,
      nextHop: (node) => routes().nextHop(node),
    });
    const outlet = {
      hasRoom: (hop: string) => neighbourOf(hop)?.hasRoom === true,
      send: (hop: string, frame: DataFrame) => void neighbourOf(hop)?.data(frame),
      allows: (hop: string, topic: string) => neighbourOf(hop)?.filters.allowsExport(topic) === true,
    };
    const shared = {
      port,
      interest,
      routes,
      outlet,
      limits,
      onSent: (hop: string, messages: number) => this.counters.sent(hop, messages),
    };
    this.outflow = new Outflow({
      ...shared,
      clock,
      isCurrent,
      incarnationOf: (node) => database.of(node)?.incarnation,
      onResend: (node) => this.counters.resent(node),
      onRollback,
      onDropped: (node, cause, count) => this.counters.dropped(node, cause, count),
      onFailed: (error) => log.error({ error }, 'streams to remote brokers stopped'),
      onAdvanced,
    });
    this.volatile = new VolatileOutflow({
      ...shared,
      onDropped: (hop, count) => this.counters.shed(hop, count),
      onUnreachable: (node) => this.counters.unreachable(node),
    });
    this.followed = new FollowedTopics(
      (until) => this.outflow.haveAllReached(until),
      (until) => this.outflow.isEverywhere(until),
    );
    this.inflow = new Inflow({
      port,
      incarnationOf: (origin) => database.of(origin)?.incarnation,
      acknowledge: (origin, ofIncarnation, acceptedUntil, isRewind) => {
        const position = acceptedUntil - 1;
        const { hopsMax: hopsLeft } = limits;
        this.forwarder.ack({
          origin,
          destination: brokerId,
          incarnation: ofIncarnation,
          position,
          isRewind,
          hopsLeft,
        });
      },
    });
    this.forwarder = new Forwarder({
      brokerId,
      routes,
      neighbourOf,
      onData: (frame, index, { filters, counters }) => this.inflow.onFrame(frame, index, filters, counters),
      onAck: (ack) => {
        if (ack.incarnation === port.former?.incarnation) this.outflow.onFormerAck(ack.destination, ack.position + 1);
        if (ack.incarnation !== port.incarnation) return;
        this.outflow.onAck(ack.destination, ack.position + 1, ack.isRewind);
      },
      onDatagram,
    });
  }

  async start(awaited: readonly string[]): Promise<void> {
    await this.outflow.start(awaited);
    this.#unsubscribes = [
      this.#port.onVolatile((message) => this.volatile.offer(message)),
      this.#port.onJournalledVolatile((topic, position) => this.followed.note(topic, position)),
    ];
  }

  /** Resolves once every received batch has been stored or rejected. */
  async stop(): Promise<void> {
    for (const unsubscribe of this.#unsubscribes) unsubscribe();
    await this.outflow.stop();
    await this.inflow.settled();
  }
}
