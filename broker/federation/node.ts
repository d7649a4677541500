import type { Logger } from 'pino';
import { LatticeError } from '../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../core/base/time/index.ts';
import type { StreamState } from '../../core/protocol/index.ts';
import { toOfflineFilter } from '../topic-filters/index.ts';
import { CATCH_UP, CAUGHT_UP, CatchUp } from './catch-up.ts';
import { Gossip } from './gossip.ts';
import { InterestTable } from './interest/index.ts';
import { encodeApplied, InterestAnnouncer } from './interest-announcer.ts';
import { InterestFollower } from './interest-follower.ts';
import type { LinkLimits } from './limits.ts';
import type { Neighbour, NeighbourEvents } from './neighbour.ts';
import { OwnIncarnation } from './own-incarnation.ts';
import type { FederationPort } from './port.ts';
import { type Prefetch, RetainedSync } from './retained-sync.ts';
import { PREVIEW, Previews } from './stream/index.ts';
import { Streams } from './streams.ts';
import { LinkStateDatabase, type Routes } from './topology/index.ts';
import { DATAGRAM_BYTES_MAX } from './wire/index.ts';

export interface NodeOptions {
  port: FederationPort;
  /** Random id of this process run. */
  boot: string;
  /** A leaf forwards no transit traffic. */
  isLeaf: boolean;
  isLowWear?: boolean | undefined;
  limits: LinkLimits;
  clock: Clock;
  log: Logger;
  /** Called when this broker gets a new incarnation (journal id), so that its links reconnect. */
  onRenewed: () => void;
}

/** The first link on the route to a broker. */
export interface Hop {
  peer: string;
  inboundFilters: (readonly string[])[];
  exports: readonly string[] | undefined;
}

const TICKS = 4;
const APPLIED = 'applied';
/**
 * How long to wait for the origin broker's stream before merging retained messages found by anti-entropy. On timeout they are
 * skipped, and the next comparison fetches them again.
 */
const CATCH_UP_MS_MAX = 10_000;

type ReachableCallback = (joined: readonly string[], left: readonly string[]) => void;

/**
 * One broker's federation logic: floods advertisements and filters, sends local messages along shortest paths, and forwards
 * transit traffic. It uses no sockets, so the simulator runs the same code.
 */
export class FederationNode {
  readonly #options: NodeOptions;
  readonly #neighbours = new Map<string, Neighbour>();
  readonly #database: LinkStateDatabase;
  readonly #interest: InterestTable;
  readonly #announcer: InterestAnnouncer;
  readonly #follower: InterestFollower;
  readonly #retained: RetainedSync;
  readonly #catchUp: CatchUp;
  readonly #streams: Streams;
  readonly #ownIncarnation: OwnIncarnation;
  readonly #gossip: Gossip;
  readonly #datagramHandlers = new Map<string, (from: string, body: Buffer) => void>();
  readonly #reachableCallbacks = new Set<ReachableCallback>();
  readonly previews: Previews;
  readonly events: NeighbourEvents;
  #reachable: readonly string[] = [];
  #timers: Timer[] = [];
  #ticks: Timer | undefined;
  #hasLinked = false;
  #isStopped = false;

  constructor(options: NodeOptions) {
    const { port, boot, isLeaf, isLowWear, limits, clock, log } = options;
    const { brokerId, incarnation } = port;
    this.#options = options;
    this.#database = new LinkStateDatabase({ node: brokerId, incarnation, boot, isLeaf, isLowWear });
    this.#interest = new InterestTable((node) => this.#database.of(node)?.boot);
    const routes = (): Routes => this.#database.routes();
    this.#ownIncarnation = new OwnIncarnation({
      port,
      clock,
      log,
      floodOwn: () => this.#gossip.flood({ type: 'advertisement', ...this.#database.own }),
      onRenewed: (renewed) => {
        this.#gossip.advertise({ incarnation: renewed });
        if (!this.#isStopped) options.onRenewed();
      },
    });
    this.#follower = new InterestFollower({
      brokerId,
      table: this.#interest,
      database: this.#database,
      clock,
      log,
      neighbourTo: (node) => this.#neighbours.get(routes().nextHop(node) ?? ''),
      reportApplied: (node, ofBoot, version) => void this.send(node, APPLIED, encodeApplied(ofBoot, version)),
    });
    this.#gossip = new Gossip({
      port,
      log,
      database: this.#database,
      interest: this.#interest,
      follower: this.#follower,
      neighbours: () => this.#neighbours.values(),
      ownSnapshot: () => this.#announcer.snapshot(),
      onOutbid: (count) => this.#ownIncarnation.outbid(count),
      onRoutes: () => this.#routesChanged(),
      onLearned: () => this.#streams.outflow.onInterest(),
    });
    this.#streams = new Streams({
      port,
      limits,
      clock,
      log,
      interest: this.#interest,
      database: this.#database,
      isCurrent: (node) => this.#follower.isCurrent(node),
      neighbourOf: (peer) => this.#neighbours.get(peer),
      onRollback: (node) => this.#ownIncarnation.renew(node),
      onAdvanced: (node) => this.#catchUp.onAdvanced(node),
      onDatagram: ({ kind, from, body }) => this.#datagramHandlers.get(kind)?.(from, Buffer.from(body)),
    });
    this.previews = new Previews({
      port,
      interest: this.#interest,
      outflow: this.#streams.outflow,
      isOpenNeighbour: (node) => routes().nextHop(node) === node && this.#neighbours.get(node)?.filters.isOpen === true,
      send: (to, body) => void this.send(to, PREVIEW, body),
    });
    this.onDatagram(PREVIEW, (from, body) => this.previews.receive(from, body));
    this.#announcer = new InterestAnnouncer({
      port,
      boot,
      clock,
      flood: (frames) => {
        for (const frame of frames) this.#gossip.flood(frame);
      },
      onChanged: (interestVersion, interestHash) => this.#gossip.advertise({ interestVersion, interestHash }),
      reachable: () => this.#reachable,
    });
    this.#retained = new RetainedSync({
      port,
      limits,
      clock,
      settled: () => this.#streams.inflow.settled(),
      hasReached: (peer: string, position: number) => this.#streams.outflow.hasReached(peer, position),
      isReachable: (node) => this.#reachable.includes(node),
      caughtUp: () => this.#catchUp.caughtUp(port.brokerId, CATCH_UP_MS_MAX),
    });
    this.#catchUp = new CatchUp({
      brokerId,
      boot,
      clock,
      reachable: () => this.#reachable,
      send: (to, kind, body) => void this.send(to, kind, body),
      position: () => port.journal.nextPosition,
      hasReached: (node, position) => this.#streams.outflow.hasReached(node, position),
    });
    this.events = {
      onData: (neighbour, frame) => this.#streams.forwarder.data(frame, neighbour),
      onAck: (_neighbour, ack) => this.#streams.forwarder.ack(ack),
      onDatagram: (_neighbour, datagram) => this.#streams.forwarder.datagram(datagram),
      onControl: (neighbour, frame) => this.#gossip.onControl(neighbour, frame),
      onRetained: (neighbour, frame) => this.#retained.onFrame(neighbour, frame),
      onRoom: ({ peer }) => {
        this.#streams.volatile.flush(peer);
        this.#streams.outflow.wake();
      },
      stampMs: () => port.stampMs(),
      observeStampMs: (stampMs, peer) => port.observeStampMs(stampMs, peer),
    };
    this.onDatagram(APPLIED, (from, body) => this.#announcer.onApplied(from, body));
    this.onDatagram(CATCH_UP, (from, body) => this.#catchUp.onQuestion(from, body));
    this.onDatagram(CAUGHT_UP, (from, body) => this.#catchUp.onAnswer(from, body));
  }

  /** `awaited`: brokers for which messages are queued even before they first connect. */
  async start(awaited: readonly string[]): Promise<void> {
    const { limits, clock } = this.#options;
    await this.#streams.start(awaited);
    this.#announcer.start();
    this.#retained.start();
    this.#restartTicks();
    this.#timers = [
      repeat(clock, limits.refreshMs, () => this.#gossip.flood({ type: 'advertisement', ...this.#database.refresh() })),
    ];
  }

  setAwaited(nodes: readonly string[], removed: readonly string[]): void {
    this.#streams.outflow.setAwaited(nodes, removed);
    for (const node of removed) if (!this.#reachable.includes(node)) this.#interest.forget(node);
  }

  /** Call when `node` has records that this journal lacks, as after a restore. */
  onRollback(node: string): void {
    this.#streams.outflow.dropRolledBack();
    this.#ownIncarnation.renew(node);
  }

  dropRolledBack(witness: string, copyEnd: number): void {
    this.#streams.outflow.dropRolledBack(witness, copyEnd);
  }

  /** Resolves once every received batch has been stored or rejected. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.cancel();
    this.#ticks?.cancel();
    this.#ownIncarnation.stop();
    this.#announcer.stop();
    this.#catchUp.stop();
    this.#retained.stop();
    await this.#streams.stop();
    await this.#ownIncarnation.settled();
  }

  get reachable(): readonly string[] {
    return this.#reachable;
  }

  /** The brokers for which messages are queued, reachable or not. */
  get destinations(): string[] {
    return this.#streams.outflow.destinations();
  }

  /** The path to `node`, ending with `node`. */
  pathTo(node: string): readonly string[] | undefined {
    return this.#database.routes().path(node);
  }

  incarnationOf(node: string): string | undefined {
    return this.#database.of(node)?.incarnation;
  }

  hopTo(node: string): Hop | undefined {
    const neighbour = this.#neighbours.get(this.#database.routes().nextHop(node) ?? '');
    return (
      neighbour && {
        peer: neighbour.peer,
        inboundFilters: neighbour.filters.inbound,
        exports: neighbour.filters.own.exports,
      }
    );
  }

  streams(): StreamState[] {
    return this.#streams.outflow.destinations().map((to) => {
      const path = this.pathTo(to) ?? [];
      const droppedBy = this.#streams.counters.lostOf(to);
      const dropped = Object.values(droppedBy).reduce((sum, count) => sum + count, 0);
      return { to, isReachable: path.length > 0, path: [...path], ...this.behind(to), dropped, droppedBy };
    });
  }

  backlogOf(node: string): number {
    return this.#streams.outflow.backlogOf(node);
  }

  behind(node: string): Pick<StreamState, 'backlogMessages' | 'backlogBytes' | 'backlogAgeMs' | 'interestLag'> {
    const { bytes, ageMs } = this.#streams.outflow.backlogSizeOf(node);
    return {
      backlogMessages: this.backlogOf(node),
      backlogBytes: bytes,
      backlogAgeMs: ageMs,
      interestLag: this.#announcer.lagOf(node),
    };
  }

  onReachableChanged(callback: ReachableCallback): () => void {
    this.#reachableCallbacks.add(callback);
    return () => this.#reachableCallbacks.delete(callback);
  }

  send(to: string, kind: string, body: Uint8Array): boolean {
    if (body.length > DATAGRAM_BYTES_MAX) {
      throw new LatticeError('INTERNAL', `A datagram "${kind}" of ${body.length} bytes cannot be sent.`);
    }
    if (this.#database.routes().nextHop(to) === undefined) return false;
    const { port, limits } = this.#options;
    const { hopsMax: hopsLeft } = limits;
    this.#streams.forwarder.datagram({ to, from: port.brokerId, kind, hopsLeft, body: Buffer.from(body) });
    return true;
  }

  onDatagram(kind: string, handler: (from: string, body: Buffer) => void): () => void {
    this.#datagramHandlers.set(kind, handler);
    return () => this.#datagramHandlers.delete(kind);
  }

  prefetchRetained(prefetch: Prefetch): void {
    this.#retained.prefetch = prefetch;
  }

  interestSettled(timeoutMs: number): Promise<boolean> {
    return this.#announcer.settled(timeoutMs);
  }

  linger(filter: string): void {
    this.#announcer.linger(filter);
  }

  caughtUp(node: string, timeoutMs: number): Promise<boolean> {
    return this.#catchUp.caughtUp(node, timeoutMs);
  }

  /**
   * The brokers with members of each matching shared subscription, except those behind a link that filters out the topic. The members on an
   * unreachable broker count as offline, and only if no reachable broker has an offline member.
   */
  shareNodes(topic: string): ReadonlyMap<string, readonly string[]> {
    const { shares } = this.#interest.routeOf(topic);
    if (shares.size === 0) return shares;
    const closed = new Set<string>();
    for (const { peer, filters } of this.#neighbours.values()) if (!filters.allowsOutbound(topic)) closed.add(peer);
    if (closed.size === 0 && !this.#streams.outflow.hasUnknownPeers) return shares;
    const routes = this.#database.routes();
    const open = new Map<string, readonly string[]>();
    for (const [filter, nodes] of shares) {
      const left = nodes.filter((node) => this.#reachable.includes(node) && !closed.has(routes.nextHop(node) ?? ''));
      if (left.length > 0) open.set(filter, left);
    }
    for (const [filter, nodes] of shares) {
      const offline = toOfflineFilter(filter);
      const lost = nodes.filter((node) => !this.#reachable.includes(node));
      if (lost.length > 0 && !open.has(offline)) open.set(offline, lost);
    }
    return open;
  }

  chooseLateShare(filter: string, sequence: number, broker: string): string {
    return this.#streams.outflow.chooseLateShare(filter, sequence, broker);
  }

  mustFollow(topic: string): boolean {
    return this.#streams.followed.has(topic);
  }

  isWanted(topic: string): boolean {
    if (this.#streams.outflow.hasUnknownPeers) return true;
    const { nodes, shares } = this.#interest.routeOf(topic);
    return nodes.size > 0 || shares.size > 0;
  }

  isAwaited(topic: string): boolean {
    const { nodes } = this.#interest.routeOf(topic);
    return nodes.size > 0 && this.#reachable.some((node) => nodes.has(node));
  }

  hasLowWearPeer(): boolean {
    return this.#reachable.some((node) => this.#database.of(node)?.isLowWear);
  }

  wantsStream(): boolean {
    return this.#interest.streamFilters.size > 0 || this.#streams.outflow.hasUnknownPeers;
  }

  streamFilters(): string[] {
    return this.#reachable.flatMap((node) => [...(this.#interest.streamFilters.get(node) ?? [])]);
  }

  attach(neighbour: Neighbour): void {
    this.#neighbours.set(neighbour.peer, neighbour);
    const isFirst = !this.#hasLinked;
    this.#hasLinked = true;
    if (isFirst && this.#ticks !== undefined && !this.#isStopped) this.#restartTicks();
    neighbour.start();
    neighbour.control({ type: 'filters', ...neighbour.filters.own });
    this.#neighboursChanged();
    for (const advertisement of this.#database.all()) neighbour.control({ type: 'advertisement', ...advertisement });
    this.#retained.attach(neighbour);
  }

  detach(neighbour: Neighbour): void {
    if (this.#neighbours.get(neighbour.peer) !== neighbour) return;
    this.#streams.volatile.drop(neighbour.peer);
    this.#neighbours.delete(neighbour.peer);
    this.#retained.detach(neighbour);
    this.#follower.onDetached(neighbour);
    if (!this.#isStopped) this.#neighboursChanged();
  }

  #onTick(): void {
    const { clock, limits } = this.#options;
    for (const neighbour of this.#neighbours.values()) neighbour.onTick();
    this.#streams.outflow.onTick();
    this.#retained.onTick();
    this.#follower.onTick(this.#reachable);
    this.#catchUp.onTick();
    // Keep a broker's filters for as long as it may have a backlog.
    for (const node of this.#database.forget(clock.monotonicMs(), limits.backlogAgeMsMax)) this.#interest.forget(node);
  }

  /** Restarts the maintenance timer. It runs less often until the first link opens, as its only job until then is to expire old data. */
  #restartTicks(): void {
    const { clock, limits } = this.#options;
    this.#ticks?.cancel();
    this.#ticks = repeat(clock, limits.keepAliveMs / (this.#hasLinked ? TICKS : 1), () => this.#onTick());
  }

  #neighboursChanged(): void {
    this.#gossip.advertise({ neighbours: [...this.#neighbours.keys()] });
    this.#routesChanged();
  }

  #routesChanged(): void {
    const { reachable } = this.#database.routes();
    const joined = reachable.filter((node) => !this.#reachable.includes(node));
    const left = this.#reachable.filter((node) => !reachable.includes(node));
    this.#reachable = reachable;
    this.#streams.outflow.onRoutes();
    if (joined.length === 0 && left.length === 0) return;
    this.#follower.onJoined(joined);
    this.#announcer.onReachable(left);
    this.#catchUp.onLeft(left);
    for (const callback of this.#reachableCallbacks) callback(joined, left);
  }
}
