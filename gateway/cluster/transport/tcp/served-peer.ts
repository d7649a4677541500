import type { Logger } from 'pino';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import type { Clock, HlcClock } from '../../../../core/base/time/index.ts';
import type { TransportLimits } from '../limits.ts';
import type { Listeners } from '../listeners.ts';
import type { PeerId, TransportCounters } from '../types.ts';
import { type Frame, frameFault } from '../wire/index.ts';
import type { Connection } from './connection.ts';
import { IncomingStreams } from './incoming-streams.ts';
import { SilenceWatch } from './silence-watch.ts';

export interface ServedPeerOptions {
  peer: PeerId;
  connection: Connection;
  clock: Clock;
  hlc: HlcClock;
  log: Logger;
  limits: TransportLimits;
  counters: TransportCounters;
  listeners: Listeners;
  onEnded: () => void;
}

/** An incoming connection from a peer: receives its frames and streams, and answers its pings. */
export class ServedPeer {
  /** When data last arrived, in monotonic time. */
  heardAtMs: number | undefined;
  readonly #options: ServedPeerOptions;
  readonly #streams: IncomingStreams;
  readonly #watch: SilenceWatch;
  /** Whether data has arrived since our last keepalive. */
  #isKeepaliveDue = false;

  constructor(options: ServedPeerOptions) {
    const { peer, connection, clock, limits, counters, listeners } = options;
    this.#options = options;
    this.#streams = new IncomingStreams({
      peer,
      connection,
      streamsMax: limits.streamsPerPeerMax,
      counters,
      listenerOf: (channel) => listeners.streamListener(channel, peer),
    });
    this.#watch = new SilenceWatch(clock, limits, {
      // On a slow link, pings queue behind data, so send a keepalive to show that data is arriving. Stream id 0 is never used.
      onTick: () => {
        if (this.#isKeepaliveDue) connection.send({ kind: 'streamTaken', stream: 0, bytes: 0 });
        this.#isKeepaliveDue = false;
      },
      onSilence: () => connection.abandon(new LatticeError('RPC_UNREACHABLE', `Heartbeat from ${peer} timed out.`)),
    });
    connection.onBytes = () => {
      this.#watch.heard();
      this.heardAtMs = clock.monotonicMs();
      this.#isKeepaliveDue = true;
    };
    connection.onFrame = (frame) => this.#onFrame(frame);
    connection.onClose = ({ error }) => {
      this.#release();
      if (error.code !== 'RPC_UNREACHABLE') {
        counters.framesInvalid += 1;
        options.log.warn({ peer, code: error.code, err: error }, `closed a gateway's connection: ${error.message}`);
      }
      options.onEnded();
    };
  }

  /** Closes the connection without calling onEnded. Idempotent. */
  close(): void {
    this.#options.connection.close();
    this.#release();
  }

  #release(): void {
    this.#watch.stop();
    this.#streams.abortAll();
  }

  #onFrame(frame: Frame): void {
    switch (frame.kind) {
      case 'message':
        this.#onMessage(frame);
        return;
      case 'ping':
        this.#options.connection.send({ kind: 'pong', id: frame.id });
        this.#isKeepaliveDue = false;
        return;
      case 'streamBegin':
        this.#streams.begin(frame, this.#accepted(frame.stampMs));
        return;
      case 'streamChunk':
        this.#streams.chunk(frame);
        return;
      case 'streamEnd':
        this.#streams.end(frame.stream);
        return;
      case 'streamAbort':
        this.#streams.abort(frame.stream);
        return;
      default:
        throw frameFault(`Unexpected "${frame.kind}" frame from a dialer.`);
    }
  }

  /** Returns the timestamp, or undefined if it is too far in the future. */
  #accepted(stampMs: number): number | undefined {
    const { hlc, peer, counters } = this.#options;
    if (hlc.receive(stampMs, peer)) return stampMs;
    counters.stampsRefused += 1;
    return undefined;
  }

  #onMessage({ channel, body, stampMs }: Extract<Frame, { kind: 'message' }>): void {
    const { counters, listeners, peer } = this.#options;
    const acceptedMs = this.#accepted(stampMs);
    const listener = listeners.frameListener(channel, peer);
    if (listener === undefined) {
      counters.droppedNoListener += 1;
      return;
    }
    counters.framesReceived += 1;
    listener(peer, body, acceptedMs);
  }
}
