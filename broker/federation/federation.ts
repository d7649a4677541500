import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { LatticeError } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import { PreAuthConnections } from '../../core/net/connections/index.ts';
import type { LinkState, StreamState } from '../../core/protocol/index.ts';
import { type LinkLimits, linkLimits } from './limits.ts';
import { Link, type LinkPeer } from './link.ts';
import { FederationNode, type Hop } from './node.ts';
import type { Federation, FederationPort, PreviewMessage } from './port.ts';
import type { Prefetch } from './retained-sync.ts';
import {
  type Connection,
  type LinkAddress,
  type LinkListener,
  type LinkTls,
  listen,
  shakeHands,
} from './transport/index.ts';
import { acceptedCodecs, type LinkIdentity, linkKey } from './wire/index.ts';

export interface FederationConfig {
  /** Port 0 picks a free port. */
  listen?: LinkAddress | undefined;
  tls?: LinkTls | undefined;
  /** Peers must list each other; the one with the smaller id dials. */
  peers: LinkPeer[];
  /** Brokers that this one dials as a leaf. They need not list it, and a leaf forwards no transit traffic. */
  uplinks: LinkPeer[];
  /** Whether unlisted leaves that know the site key may connect. */
  acceptsLeaves: boolean;
  compresses: boolean;
}

export interface FederationOptions {
  port: FederationPort;
  config: FederationConfig;
  /** Shared secret for the handshake; never sent. */
  siteKey: string;
  clock: Clock;
  random: Random;
  log: Logger;
  limits?: Partial<LinkLimits>;
  isLowWear?: boolean;
}

export interface LinkFederation extends Federation {
  /** Undefined when the broker is unreachable. Without this method, feeds are not relayed. */
  hopTo?(node: string): Hop | undefined;
  /** Like `isWanted`, for any topic of the readings stream. */
  wantsStream?(): boolean;
  /** See `Previews.send`. */
  preview?(messages: readonly PreviewMessage[]): void;
  /** Whether a reachable broker has `wear: low`. */
  hasLowWearPeer?(): boolean;
  /** The reachable brokers' filters for the readings stream. */
  streamFilters?(): string[];
  /** Whether a reachable broker has a subscription to the topic, other than a shared one. */
  isAwaited?(topic: string): boolean;
  /** Replaces `config.peers` after the start. Messages that wait for a `removed` broker are discarded. */
  setPeers?(peers: readonly LinkPeer[], removed: readonly string[]): void;
  /** Fetches the retained messages that `prefetch` selects from each peer, ahead of the peer's queued messages. Call before start(). */
  prefetchRetained?(prefetch: Prefetch): void;
  /** Closes the link to a peer without waiting for its timeout. */
  reconnect?(peer: string, reason: string): void;
  /** Starts a new incarnation, because the peer has records that this journal lacks. */
  onRollback?(peer: string): void;
  /**
   * Call when the peer `witness` reveals that this journal was restored from an old copy, whose records end at position `copyEnd`. Those
   * records are then not forwarded to `witness`, nor to the peers whose streams have yet to resume.
   */
  dropRolledBack?(witness: string, copyEnd: number): void;
  /** The broker that gets a local message for a share group that was unknown at its publication: `broker`, unless one was chosen before. */
  chooseLateShare?(filter: string, sequence: number, broker: string): string;
  /** The incarnation that a broker last advertised. */
  incarnationOf?(node: string): string | undefined;
  /** The bound address; undefined if not listening. */
  listening(): { host: string; port: number } | undefined;
}

/** Limit on unauthenticated connections; a new one evicts an older one. */
const PRE_AUTH_MAX = 64;
const LEAVES_MAX = 256;
const REFUSAL_LOGS_MAX = 100;
/** An all-zero handshake key, for links that TLS has already authenticated by key pins. They survive a change of the site key. */
const NO_SECRET = Buffer.alloc(32);

/** Throws CONFIG_INVALID if a peer has this broker's id, ids repeat, or a leaf has peers. */
export function createFederation(options: FederationOptions): LinkFederation {
  const { port, config } = options;
  const ids = [...config.peers, ...config.uplinks].map(({ id }) => id);
  const invalid = (detail: string): LatticeError => new LatticeError('CONFIG_INVALID', `links: ${detail}`);
  if (ids.includes(port.brokerId)) throw invalid(`"${port.brokerId}" is this broker's own id.`);
  if (new Set(ids).size < ids.length) throw invalid('duplicate broker id.');
  if (config.peers.length > 0 && config.uplinks.length > 0)
    throw invalid('a leaf node has uplinks and cannot also have peers.');
  return new LinkedFederation(options);
}

class LinkedFederation implements LinkFederation {
  readonly #options: FederationOptions;
  readonly #limits: LinkLimits;
  readonly #key: Buffer;
  readonly #node: FederationNode;
  readonly #links = new Map<string, Link>();
  readonly #preAuth = new PreAuthConnections<Connection, Connection>(PRE_AUTH_MAX);
  readonly #refusalsLogged = new Set<string>();
  #peers: readonly LinkPeer[];
  #listener: LinkListener | undefined;
  #isStopped = false;

  constructor(options: FederationOptions) {
    const { port, config, clock, log } = options;
    this.#options = options;
    this.#peers = config.peers;
    this.#limits = linkLimits(options.limits);
    this.#key = linkKey(options.siteKey);
    const boot = randomBytes(8).toString('hex');
    this.#node = new FederationNode({
      port,
      boot,
      isLeaf: this.#isLeaf,
      isLowWear: options.isLowWear,
      limits: this.#limits,
      clock,
      log,
      onRenewed: () => {
        for (const link of this.#links.values()) link.reconnect();
      },
    });
    for (const peer of config.peers) this.#addLink(peer, port.brokerId < peer.id);
    for (const peer of config.uplinks) this.#addLink(peer, true);
  }

  get brokerId(): string {
    return this.#options.port.brokerId;
  }

  /** Rejects with PORT_TAKEN or LINK_CERTIFICATE when it cannot listen. */
  async start(): Promise<void> {
    const { config, clock } = this.#options;
    await this.#node.start([...this.#links.keys()]);
    if (config.listen !== undefined) {
      const onRefused = (error: LatticeError, address: string): void => this.#noteRefused(address, error, undefined);
      const { handshakeMsMax } = this.#limits;
      const options = { clock, tls: config.tls, strangersMax: PRE_AUTH_MAX, handshakeMsMax, onRefused };
      this.#listener = await listen(config.listen, options, (connection) => this.#welcome(connection));
    }
    for (const link of this.#links.values()) link.start();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#listener?.close();
    for (const unauthenticated of this.#preAuth.all()) unauthenticated.close();
    for (const link of this.#links.values()) link.stop();
    await this.#node.stop();
  }

  setPeers(peers: readonly LinkPeer[], removed: readonly string[]): void {
    for (const old of this.#peers) {
      if (peers.some((peer) => isDeepStrictEqual(peer, old))) continue;
      this.#links.get(old.id)?.stop();
      this.#links.delete(old.id);
    }
    this.#peers = peers;
    this.#node.setAwaited(this.#configured, removed);
    for (const peer of peers) if (!this.#links.has(peer.id)) this.#addLink(peer, this.brokerId < peer.id).start();
  }

  reconnect(peer: string, reason: string): void {
    this.#links.get(peer)?.reconnect(reason);
  }

  onRollback(peer: string): void {
    this.#node.onRollback(peer);
  }

  dropRolledBack(witness: string, copyEnd: number): void {
    this.#node.dropRolledBack(witness, copyEnd);
  }

  get #configured(): string[] {
    return [...this.#peers, ...this.#options.config.uplinks].map(({ id }) => id);
  }

  states(): LinkState[] {
    return [...this.#links.values()].map((link) => link.state());
  }

  streams(): StreamState[] {
    return this.#node.streams();
  }

  listening(): { host: string; port: number } | undefined {
    return this.#listener === undefined ? undefined : { host: this.#listener.host, port: this.#listener.port };
  }

  chooseLateShare(filter: string, sequence: number, broker: string): string {
    return this.#node.chooseLateShare(filter, sequence, broker);
  }

  incarnationOf(node: string): string | undefined {
    return this.#node.incarnationOf(node);
  }

  hopTo(node: string): Hop | undefined {
    return this.#node.hopTo(node);
  }

  reachable(): readonly string[] {
    return this.#node.reachable;
  }

  unreachable(): readonly string[] {
    const { reachable, destinations } = this.#node;
    return [...new Set([...this.#configured, ...destinations])].filter((id) => !reachable.includes(id));
  }

  onReachableChanged(callback: (joined: readonly string[], left: readonly string[]) => void): () => void {
    return this.#node.onReachableChanged(callback);
  }

  send(to: string, kind: string, body: Uint8Array): boolean {
    return this.#node.send(to, kind, body);
  }

  onDatagram(kind: string, handler: (from: string, body: Buffer) => void): () => void {
    return this.#node.onDatagram(kind, handler);
  }

  prefetchRetained(prefetch: Prefetch): void {
    this.#node.prefetchRetained(prefetch);
  }

  interestSettled(timeoutMs: number): Promise<boolean> {
    return this.#node.interestSettled(timeoutMs);
  }

  linger(filter: string): void {
    this.#node.linger(filter);
  }

  caughtUp(node: string, timeoutMs: number): Promise<boolean> {
    return this.#node.caughtUp(node, timeoutMs);
  }

  shareNodes(topic: string): ReadonlyMap<string, readonly string[]> {
    return this.#node.shareNodes(topic);
  }

  mustFollow(topic: string): boolean {
    return this.#node.mustFollow(topic);
  }

  isWanted(topic: string): boolean {
    return this.#node.isWanted(topic);
  }

  isAwaited(topic: string): boolean {
    return this.#node.isAwaited(topic);
  }

  preview(messages: readonly PreviewMessage[]): void {
    this.#node.previews.send(messages);
  }

  hasLowWearPeer(): boolean {
    return this.#node.hasLowWearPeer();
  }

  streamFilters(): string[] {
    return this.#node.streamFilters();
  }

  wantsStream(): boolean {
    return this.#node.wantsStream();
  }

  get #isLeaf(): boolean {
    return this.#options.config.uplinks.length > 0;
  }

  #addLink(peer: LinkPeer, dials: boolean): Link {
    const { config, clock, random, log } = this.#options;
    const link = new Link({
      node: this.#node,
      peer,
      dials,
      tls: config.tls,
      compresses: config.compresses,
      limits: this.#limits,
      clock,
      random: random.fork(`link-${peer.id}`),
      log,
      shakeHands: (connection, onEstablished, onFailed) => {
        const objection = ({ node }: LinkIdentity): string | undefined =>
          node === peer.id ? undefined : `${connection.remoteAddress} is ${node}, not ${peer.id}.`;
        this.#shakeHands('dialer', connection, peer.keyPin, objection, onEstablished, onFailed);
      },
    });
    this.#links.set(peer.id, link);
    return link;
  }

  #welcome(connection: Connection): void {
    if (this.#isStopped) {
      connection.close();
      return;
    }
    this.#preAuth.add(connection, connection, connection.remoteAddress)?.close();
    const keyPin = this.#peers.find((peer) => peer.keyPin === connection.keyPin)?.keyPin;
    this.#shakeHands(
      'listener',
      connection,
      keyPin,
      (peer) => this.#objectionTo(peer, keyPin),
      (peer) => {
        this.#preAuth.delete(connection);
        const link = this.#links.get(peer.node) ?? this.#addLink({ id: peer.node }, false);
        link.attach(connection, peer);
      },
      (error, claimed) => {
        this.#preAuth.delete(connection);
        this.#noteRefused(connection.remoteAddress, error, claimed);
      },
    );
  }

  /** Why the peer is refused, if it is. `keyPin`: the connection's key pin, if it matches a configured peer. */
  #objectionTo(peer: LinkIdentity, keyPin: string | undefined): string | undefined {
    const { port, config } = this.#options;
    if (peer.node === port.brokerId) return `${peer.node} is this broker's own id.`;
    const link = this.#links.get(peer.node);
    if (link?.peer.keyPin !== keyPin) return `This certificate's key is not pinned for ${peer.node}.`;
    if (link !== undefined) return link.objection(peer);
    if (!peer.isLeaf) return `${peer.node} is not a peer of ${port.brokerId}.`;
    if (!config.acceptsLeaves || this.#isLeaf) return `${port.brokerId} does not accept leaf nodes.`;
    if (this.#links.size >= LEAVES_MAX) this.#forgetLeaves();
    return this.#links.size < LEAVES_MAX ? undefined : `${port.brokerId} has reached its limit of ${LEAVES_MAX} links.`;
  }

  #forgetLeaves(): void {
    const configured = new Set(this.#configured);
    for (const [id, link] of this.#links) {
      if (configured.has(id) || link.state().state === 'up') continue;
      link.stop();
      this.#links.delete(id);
    }
  }

  #shakeHands(
    role: 'dialer' | 'listener',
    connection: Connection,
    keyPin: string | undefined,
    objection: (peer: LinkIdentity) => string | undefined,
    onEstablished: (peer: LinkIdentity) => void,
    onFailed: (error: LatticeError, claimed: string | undefined) => void,
  ): void {
    const { port, clock } = this.#options;
    const { brokerId: node, incarnation } = port;
    const nonce = randomBytes(16).toString('base64');
    shakeHands({
      connection,
      role,
      own: { node, incarnation, nonce, isLeaf: this.#isLeaf, accepts: acceptedCodecs() },
      key: keyPin === undefined ? this.#key : NO_SECRET,
      objection,
      clock,
      timeoutMs: this.#limits.handshakeMsMax,
      onEstablished,
      onFailed,
    });
  }

  #noteRefused(address: string, error: LatticeError, claimed: string | undefined): void {
    if (this.#isStopped) return;
    const link = claimed === undefined ? undefined : this.#links.get(claimed);
    if (link !== undefined && error.code !== 'LINK_DOWN') {
      link.refused(error);
      return;
    }
    const key = `${claimed ?? address} ${error.message}`;
    if (this.#refusalsLogged.has(key)) return;
    if (this.#refusalsLogged.size >= REFUSAL_LOGS_MAX) this.#refusalsLogged.clear();
    this.#refusalsLogged.add(key);
    const { log } = this.#options;
    log.warn({ node: claimed, from: address, code: error.code, reason: error.message }, 'link refused');
  }
}
