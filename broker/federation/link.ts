import type { Logger } from 'pino';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { backoffMs, type Clock, type Timer } from '../../core/base/time/index.ts';
import type { LinkState } from '../../core/protocol/index.ts';
import { type LinkLimits, linkCounters } from './limits.ts';
import { LinkFilters } from './link-filters.ts';
import { Neighbour } from './neighbour.ts';
import type { FederationNode } from './node.ts';
import { type Connection, dial, type LinkAddress, type LinkTls } from './transport/index.ts';
import { encodeControl, type LinkIdentity } from './wire/index.ts';

export interface LinkPeer {
  id: string;
  /** Undefined for a peer that only dials in. */
  address?: LinkAddress | undefined;
  /** Authenticates the peer by its certificate's key instead of the site key. */
  keyPin?: string | undefined;
  /** Topic filters. Default: all topics. */
  exports?: readonly string[] | undefined;
  imports?: readonly string[] | undefined;
}

export interface LinkOptions {
  node: FederationNode;
  peer: LinkPeer;
  dials: boolean;
  tls: LinkTls | undefined;
  compresses: boolean;
  limits: LinkLimits;
  clock: Clock;
  random: Random;
  log: Logger;
  /** Authenticates both ends of a new connection, then calls exactly one callback. */
  shakeHands: (
    connection: Connection,
    onEstablished: (peer: LinkIdentity) => void,
    onFailed: (error: LatticeError) => void,
  ) => void;
}

/** Manages the link to one peer: dials, reconnects and tracks its state. Has at most one live connection. */
export class Link {
  readonly #options: LinkOptions;
  readonly #counters = linkCounters();
  readonly #filters: LinkFilters;
  #state: LinkState['state'] = 'connecting';
  #reason = '';
  #connection: Connection | undefined;
  #neighbour: Neighbour | undefined;
  #incarnation: string | undefined;
  #attempts = 0;
  #upSinceMs: number | undefined;
  #redial: Timer | undefined;
  #isStopped = false;

  constructor(options: LinkOptions) {
    this.#options = options;
    this.#filters = new LinkFilters(options.peer);
  }

  get peer(): LinkPeer {
    return this.#options.peer;
  }

  start(): void {
    if (this.#options.dials) this.#dial();
  }

  stop(): void {
    this.#isStopped = true;
    this.#redial?.cancel();
    this.#end();
    this.#connection?.close();
  }

  state(): LinkState {
    const { peer, node } = this.#options;
    const { dropped, ...counters } = this.#counters;
    return {
      peer: peer.id,
      state: this.#state,
      roundTripMs: this.#neighbour?.roundTripMs ?? null,
      ...node.behind(peer.id),
      creditBytes: this.#neighbour?.creditBytes ?? 0,
      queuedBytes: this.#neighbour?.queuedBytes ?? 0,
      ...counters,
      dropped: Object.values(dropped).reduce((sum, count) => sum + count, 0),
      droppedBy: { ...dropped },
    };
  }

  objection({ node, incarnation }: LinkIdentity): string | undefined {
    if (this.#neighbour === undefined || this.#incarnation === incarnation) return undefined;
    return `${node} is already linked with another incarnation (${this.#incarnation}); broker ids must be unique.`;
  }

  /** Adopts an authenticated connection. Any existing one is assumed dead and closed. */
  attach(connection: Connection, { incarnation, accepts }: LinkIdentity): void {
    const { node, peer, limits, clock, compresses } = this.#options;
    const previous = this.#connection;
    this.#end();
    if (previous !== connection) previous?.close();
    this.#connection = connection;
    this.#incarnation = incarnation;
    connection.trust();
    connection.onClose = (error) => this.#onClosed(connection, error);
    const neighbour = new Neighbour({
      peer: peer.id,
      limits,
      counters: this.#counters,
      filters: this.#filters,
      clock,
      compression: { compresses, accepts },
      events: node.events,
      send: (frame) => connection.send(frame),
      writableBytes: () => connection.writableBytes,
      fail: (error) => this.#onFailed(connection, error),
    });
    connection.onFrame = (frame) => neighbour.onFrame(frame);
    connection.onActivity = () => neighbour.onActivity();
    connection.onDrain = () => neighbour.onDrain();
    this.#neighbour = neighbour;
    this.#upSinceMs = clock.monotonicMs();
    this.#enter('up');
    node.attach(neighbour);
  }

  /** Closes the connection so that it is re-established: its handshake named this broker's previous incarnation (journal id). */
  reconnect(reason = 'This broker started a new incarnation.'): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    connection.close();
    this.#onClosed(connection, new LatticeError('LINK_DOWN', reason));
  }

  /** Records that either end refused a connection. Has no effect while another connection of this link is established. */
  refused(error: LatticeError): void {
    if (this.#neighbour === undefined) this.#enter('refused', error);
  }

  #dial(): void {
    const { peer, clock, tls, shakeHands } = this.#options;
    this.#redial = undefined;
    this.#attempts += 1;
    let connection: Connection;
    try {
      connection = dial(peer.address as LinkAddress, { clock, tls, keyPin: peer.keyPin });
    } catch (error) {
      const isCoded = error instanceof LatticeError;
      this.#onDown(isCoded ? error : new LatticeError('LINK_DOWN', messageOf(error), { cause: error }));
      return;
    }
    this.#connection = connection;
    shakeHands(
      connection,
      (identity) => this.attach(connection, identity),
      (error) => this.#onClosed(connection, error),
    );
  }

  /** Handles a neighbour's failure. Protocol errors are reported to the peer. */
  #onFailed(connection: Connection, error: LatticeError): void {
    const isPeersFault = error.code === 'LINK_PROTOCOL';
    connection.close(
      isPeersFault
        ? encodeControl({ type: 'refuse', code: 'LINK_PROTOCOL', reason: error.message.slice(0, 500) })
        : undefined,
    );
    this.#onClosed(connection, error);
  }

  #onClosed(connection: Connection, error: LatticeError): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    this.#end();
    this.#onDown(error);
  }

  #onDown(error: LatticeError): void {
    if (this.#isStopped) return;
    const { clock, limits, dials } = this.#options;
    // Reset the backoff only if the link stayed up for a while.
    if (this.#upSinceMs !== undefined && clock.monotonicMs() - this.#upSinceMs > limits.keepAliveMs) this.#attempts = 0;
    this.#upSinceMs = undefined;
    this.#enter(error.code === 'LINK_DOWN' ? 'down' : 'refused', error);
    if (dials) this.#redial = clock.setTimer(this.#backOffMs(), () => this.#dial());
  }

  /** Exponential with equal jitter, so that brokers do not dial in step. */
  #backOffMs(): number {
    const { limits, random } = this.#options;
    return backoffMs(this.#attempts, random, { firstMs: limits.reconnectMsMin, lastMs: limits.reconnectMsMax });
  }

  #end(): void {
    const neighbour = this.#neighbour;
    this.#neighbour = undefined;
    if (neighbour === undefined) return;
    neighbour.stop();
    this.#options.node.detach(neighbour);
  }

  #enter(state: LinkState['state'], error?: LatticeError): void {
    const reason = error === undefined ? '' : `${error.code}: ${error.message}`;
    if (state === this.#state && reason === this.#reason) return;
    this.#state = state;
    this.#reason = reason;
    const { log, peer } = this.#options;
    if (error === undefined) log.info({ peer: peer.id, state }, 'link up');
    else log.warn({ peer: peer.id, state, code: error.code, reason: error.message }, 'link down');
  }
}
