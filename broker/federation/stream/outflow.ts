import type { DurableLog } from '../../../core/base/wal/index.ts';
import type { DropCause } from '../limits.ts';
import { AgeMarks } from './age-marks.ts';
import { BatchSender } from './batch-sender.ts';
import { Destination } from './destination.ts';
import { headerOf } from './frame.ts';
import type { OutflowOptions } from './outflow-options.ts';
import { Pump } from './pump.ts';

/**
 * After a resend, further resend requests are ignored for this long. The pause doubles while there is no progress, so that a peer
 * with a full disk does not saturate the link.
 */
const REWIND_PAUSE_MS = 50;
const REWIND_PAUSE_MS_MAX = 30_000;
const ASK_INTERVAL_MS = 500;
const CURSOR_PREFIX = 'to-';
/** A power cut can cost a cheap disk up to this many synced records. If more are missing, the journal was restored from a copy. */
const CUT_RECORDS_MAX = 10_000;

/**
 * Streams locally published messages from the journal, in order, to each broker that wants them. A destination's cursor follows
 * its end-to-end acknowledgements. Destinations at the same position share frames, one per next hop.
 *
 * Lagging destinations form separate groups. Groups take turns, one batch each, so backlog and new traffic share the links.
 */
export class Outflow {
  readonly #options: OutflowOptions;
  readonly #journal: DurableLog;
  readonly #aborter = new AbortController();
  readonly #destinations = new Map<string, Destination>();
  readonly #opening = new Map<string, Promise<void>>();
  readonly #ages: AgeMarks;
  readonly #pump: Pump;
  readonly #sender: BatchSender;
  #running: Promise<void> | undefined;
  /** Configured peers, which are never forgotten however long they are down. */
  #awaited: ReadonlySet<string> = new Set();
  #hasUnknownPeers: boolean | undefined;
  /** The journal's end at startup. No peer can have received more from earlier runs. */
  readonly #foundUntil: number;
  /** The highest position sent to any forgotten destination, in case it returns. */
  #forgottenUntil = 0;
  /** The destinations that have reported how far they received the stream of this broker's previous incarnation. */
  readonly #checked = new WeakSet<Destination>();

  constructor(options: OutflowOptions) {
    this.#options = options;
    this.#journal = options.port.journal;
    this.#foundUntil = this.#journal.nextPosition;
    this.#ages = new AgeMarks(options.limits.backlogAgeMsMax);
    const { clock, onFailed } = options;
    const { signal } = this.#aborter;
    this.#pump = new Pump({
      journal: this.#journal,
      clock,
      signal,
      onFailed,
      hasDestinations: () => this.#destinations.size > 0,
    });
    if (options.port.gate !== undefined) options.port.gate.onAdvanced = () => this.wake();
    this.#sender = new BatchSender(options, this.#destinations, signal);
  }

  /** Opens cursors for `nodes` and for brokers that already have one, then starts sending. */
  async start(nodes: readonly string[]): Promise<void> {
    const names = this.#journal.cursorNames().filter((name) => name.startsWith(CURSOR_PREFIX));
    const known = names.map((name) => name.slice(CURSOR_PREFIX.length));
    this.#awaited = new Set(nodes);
    await Promise.all([...new Set([...nodes, ...known])].map((node) => this.#open(node)));
    this.#running = this.#pump.run(() => this.#sender.sendToAll());
    this.onInterest();
  }

  /** Replaces the brokers given to `start`, and discards the backlog of the `removed` ones. */
  setAwaited(nodes: readonly string[], removed: readonly string[]): void {
    this.#awaited = new Set(nodes);
    for (const node of removed) if (this.#destinations.has(node)) this.#forget(node);
    for (const node of nodes) if (!this.#destinations.has(node)) this.#tryToOpen(node);
  }

  async stop(): Promise<void> {
    this.#aborter.abort();
    this.wake();
    await this.#running;
    await Promise.allSettled(this.#opening.values());
    await Promise.all([...this.#destinations.values()].map((destination) => destination.flush()));
  }

  /** Resends unacknowledged data to destinations whose route changed. */
  onRoutes(): void {
    const routes = this.#options.routes();
    for (const node of routes.reachable) if (!this.#destinations.has(node)) this.#tryToOpen(node);
    for (const destination of this.#destinations.values()) this.#follow(destination);
    this.onInterest();
  }

  /** Call when the destinations' filters change. */
  onInterest(): void {
    this.#hasUnknownPeers = undefined;
    this.wake();
  }

  /** A destination reports its position; `isRewind` requests a resend from there. */
  onAck(node: string, acceptedUntil: number, isRewind: boolean): void {
    const destination = this.#destinations.get(node);
    if (destination === undefined || destination.path === '') return;
    // With replication, the peer may have taken more records from a copy, whose holder detects a rollback.
    const furthest = this.#options.port.gate === undefined ? destination.furthest : this.#journal.nextPosition;
    if (acceptedUntil > Math.max(this.#sentBeforeStart(destination), this.#forgottenUntil, furthest)) {
      // The peer has received more than this journal holds, so the journal was restored from an old copy. Resuming at the peer's position
      // would skip records written since the restore. Skip only the restored records, which the peer already has.
      destination.dropBelow(this.#copyEnd);
      this.dropRolledBack();
      this.#options.onRollback(node);
      return;
    }
    const nowMs = this.#options.clock.monotonicMs();
    if (!destination.isLive) {
      this.#begin(destination, acceptedUntil);
    } else {
      const isNews = destination.onAck(acceptedUntil, nowMs);
      if (isNews) destination.failedRewinds = 0;
      if (isRewind) destination.lower(acceptedUntil);
      if (isRewind && destination.isInFlight && destination.isMissing(acceptedUntil)) {
        this.#sendAgain(destination, isNews, nowMs);
      }
    }
    this.wake();
  }

  /**
   * Handles a peer's report of the position up to which it had received this journal under the journal's previous id (incarnation). A power
   * cut loses only the latest records, so a position far beyond the journal's end means that an old disk image was restored.
   */
  onFormerAck(node: string, acceptedUntil: number): void {
    const destination = this.#destinations.get(node);
    if (destination === undefined || this.#checked.has(destination)) return;
    this.#checked.add(destination);
    const isRolledBack = acceptedUntil > this.#sentBeforeStart(destination) + CUT_RECORDS_MAX;
    // Skip the records that the peer has. It would not recognize them under the new id, and `dropRolledBack` would count them as lost.
    destination.dropBelow(Math.min(acceptedUntil, this.#copyEnd));
    if (isRolledBack) {
      this.dropRolledBack();
      this.#options.port.former?.onRollback(node);
    }
    this.#ask(destination);
  }

  /** If the journal turns out to have been restored from an old copy, this is the position at which the restored records end. */
  get #copyEnd(): number {
    return this.#options.port.unlinkedFrom ?? this.#foundUntil;
  }

  /**
   * The highest journal position that this broker can have sent before its current start. Records past `#copyEnd` were written without a
   * link, so they count as unsent unless the destination has acknowledged some of them.
   */
  #sentBeforeStart({ acked }: Destination): number {
    return acked > this.#copyEnd ? this.#foundUntil : this.#copyEnd;
  }

  /**
   * After the journal was restored from an old copy, drops the restored records that appear unsent, and counts them as lost. They may have
   * been sent after the copy was made, and a resend could repeat old commands. This applies to destinations whose stream has not started,
   * and to `witness`, the peer that revealed the restore (see rollback-witness.ts).
   */
  dropRolledBack(witness = '', copyEnd = this.#copyEnd): void {
    for (const each of this.#destinations.values())
      if (!each.isLive || each.node === witness) this.#drop(each, 'age', each.dropBelow(copyEnd));
  }

  #sendAgain(destination: Destination, isNews: boolean, nowMs: number): void {
    const pauseMs = Math.min(REWIND_PAUSE_MS * 2 ** destination.failedRewinds, REWIND_PAUSE_MS_MAX);
    if (!isNews && nowMs - destination.rewoundMs < pauseMs) return;
    if (!isNews) destination.failedRewinds += 1;
    destination.rewoundMs = nowMs;
    destination.rewind();
    this.#options.onResend(destination.node);
  }

  onTick(): void {
    const { clock, limits } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#ages.note(nowMs, this.#journal.durablePosition);
    const expired = this.#ages.expired(nowMs);
    for (const node of this.#options.routes().reachable) if (!this.#destinations.has(node)) this.#tryToOpen(node);
    for (const destination of this.#destinations.values()) {
      if (destination.path === '') {
        if (expired !== undefined) this.#drop(destination, 'age', destination.dropBelow(expired));
        if (nowMs - destination.offlineSinceMs > limits.backlogAgeMsMax) this.#forget(destination.node);
        continue;
      }
      const isStuck = destination.isInFlight && nowMs - destination.progressMs > limits.resendMs;
      if ((destination.isLive && !isStuck) || nowMs - destination.askedMs < ASK_INTERVAL_MS) continue;
      this.#ask(destination);
    }
  }

  /** True if some destination's filters are uncertain: it is down, they are out of date, or its cursor is still opening. */
  get hasUnknownPeers(): boolean {
    this.#hasUnknownPeers ??= this.#findUnknownPeers();
    return this.#hasUnknownPeers;
  }

  chooseLateShare(filter: string, sequence: number, broker: string): string {
    return this.#sender.lateShares.choose(filter, sequence, broker);
  }

  #findUnknownPeers(): boolean {
    if (this.#running === undefined || this.#opening.size > 0) return true;
    for (const { node, path } of this.#destinations.values()) {
      if (path === '' || !this.#options.isCurrent(node)) return true;
    }
    return false;
  }

  destinations(): string[] {
    return [...this.#destinations.keys()];
  }

  /** Unacknowledged journal records that the destination may want. */
  backlogOf(node: string): number {
    const destination = this.#destinations.get(node);
    return destination === undefined ? 0 : Math.max(0, this.#journal.nextPosition - destination.acked);
  }

  /** The backlog's approximate size and age. The age is a lower bound for records from before startup. */
  backlogSizeOf(node: string): { bytes: number; ageMs: number } {
    const { firstPosition, nextPosition, bytes } = this.#journal;
    const start = Math.max(this.#destinations.get(node)?.acked ?? nextPosition, firstPosition);
    if (start >= nextPosition) return { bytes: 0, ageMs: 0 };
    const share = (nextPosition - start) / (nextPosition - firstPosition);
    const ageMs = this.#ages.ageMs(this.#options.clock.monotonicMs(), start);
    return { bytes: Math.round(bytes * share), ageMs: Math.round(ageMs) };
  }

  haveAllReached(position: number): boolean {
    return this.#options.routes().reachable.every((node) => this.hasReached(node, position));
  }

  /** Like `haveAllReached`, but includes the unreachable brokers. */
  isEverywhere(position: number): boolean {
    return [...this.#destinations.values()].every(({ acked }) => acked >= position);
  }

  hasReached(node: string, position: number): boolean {
    const destination = this.#destinations.get(node);
    return destination?.isLive === true && destination.acked >= position;
  }

  /** The end of the last batch sent to a destination; undefined if a record that it may want is still unsent. */
  sentUntilIfCaughtUp(node: string): number | undefined {
    const destination = this.#destinations.get(node);
    return destination?.isLive && destination.next >= this.#options.port.unwanted().from
      ? destination.sentUntil
      : undefined;
  }

  wake(): void {
    this.#pump.wake();
  }

  #open(node: string): Promise<void> {
    const known = this.#opening.get(node);
    if (known !== undefined) return known;
    const opening = this.#openCursor(node).finally(() => {
      this.#opening.delete(node);
      this.onInterest();
    });
    this.#opening.set(node, opening);
    return opening;
  }

  /** Opens the journal cursor for `node` in the background. After a failure, the next tick retries. */
  #tryToOpen(node: string): void {
    this.#open(node).catch((error: unknown) => this.#options.onFailed(error));
  }

  async #openCursor(node: string): Promise<void> {
    const cursor = await this.#journal.cursor(CURSOR_PREFIX + node, 'next');
    const { clock, port, onAdvanced } = this.#options;
    const destination = new Destination({ node, cursor, port, nowMs: clock.monotonicMs(), onAdvanced });
    this.#destinations.set(node, destination);
    this.#follow(destination);
  }

  /** Discards the cursor and backlog of an unconfigured broker. */
  #forget(node: string): void {
    if (this.#awaited.has(node)) return;
    this.#forgottenUntil = Math.max(this.#forgottenUntil, this.#destinations.get(node)?.furthest ?? 0);
    this.#destinations.delete(node);
    this.onInterest();
    this.#journal.removeCursor(CURSOR_PREFIX + node).catch((error: unknown) => this.#options.onFailed(error));
  }

  #follow(destination: Destination): void {
    const { routes, onResend, incarnationOf, clock } = this.#options;
    const path = routes().path(destination.node)?.join('/') ?? '';
    const incarnation = incarnationOf(destination.node);
    // Restart the stream if the destination has a new incarnation (journal), which may hold less than the old one acknowledged.
    const isAnother = incarnation !== destination.incarnation;
    if (path === destination.path && !isAnother) return;
    destination.path = path;
    destination.incarnation = incarnation;
    if (path === '' || isAnother) {
      destination.isLive = false;
      destination.rewind();
    }
    if (path === '') {
      destination.offlineSinceMs = clock.monotonicMs();
      return;
    }
    if (destination.isLive) {
      if (destination.isInFlight) onResend(destination.node);
      destination.rewind();
      return;
    }
    this.#ask(destination);
  }

  #ask(destination: Destination): void {
    const { clock, routes, outlet, port } = this.#options;
    const hop = routes().nextHop(destination.node);
    if (hop === undefined) return;
    destination.asked(clock.monotonicMs());
    const destinations = [{ node: destination.node, from: 0 }];
    const { incarnation } = this.#checked.has(destination) ? port : (port.former ?? port);
    outlet.send(hop, { ...headerOf(this.#options), incarnation, start: 0, until: 0, destinations, messages: [] });
  }

  #begin(destination: Destination, acceptedUntil: number): void {
    const { firstPosition } = this.#journal;
    this.#drop(destination, 'journal-bound', Math.max(0, firstPosition - Math.max(acceptedUntil, destination.acked)));
    destination.begin(acceptedUntil, firstPosition);
  }

  #drop({ node }: Destination, cause: DropCause, count: number): void {
    if (count > 0) this.#options.onDropped(node, cause, count);
  }
}
