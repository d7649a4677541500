import type { Logger } from 'pino';
import type { Random } from '../../core/base/random/index.ts';
import { type Clock, repeat, type Timer } from '../../core/base/time/index.ts';
import type { BrokerHealth } from '../../core/protocol/index.ts';
import { Holder } from './holder.ts';
import { PeerWatch } from './peer-watch.ts';
import {
  ACK,
  type Ack,
  ackSchema,
  BEAT,
  beatSchema,
  DATA,
  decode,
  encode,
  type Network,
  SILENT_TICKS,
  TICK_MS,
} from './protocol.ts';
import { Shipper, type Source } from './shipper.ts';
import type { CopyDisk } from './types.ts';

export interface ReplicationOptions {
  brokerId: string;
  site: string;
  peers: readonly string[];
  source: Source;
  disk: CopyDisk;
  network: Network;
  /** Lets the records below this position take effect, and so be acknowledged. */
  release: (until: number) => void;
  /** Called before the `release` that follows from the new state. On `stopped`, it must prevent all further acknowledgements. */
  onState: (state: Mode) => void;
  clock: Clock;
  random: Random;
  log: Logger;
  /** Bytes in flight to each holder. Default: 1 MiB. */
  windowBytesMax?: number;
}

type ReplicationState = NonNullable<BrokerHealth['replication']>;
type Mode = ReplicationState['state'];

const COPIES = 2;
/** The other holder is sent a record once the first has taken this long to confirm it, or else every few ticks. That saves syncs. */
const HEDGE_MS = 50;
const LAZY_TICKS = 4;

/** Copies the journal to the peers and holds theirs, and decides when a record may be acknowledged. See docs/design/replication.md. */
export class Replication {
  readonly holder: Holder;
  readonly #options: ReplicationOptions;
  readonly #peers: PeerWatch;
  readonly #shippers = new Map<string, Shipper>();
  readonly #startEnd: number;
  readonly #stopped = new AbortController();
  #mode: Mode = 'starting';
  /** Every record below this position has been synced by a holder. */
  #copied = 0;
  /** A holder counts as current when it reaches this position, the journal's end of a moment ago. */
  #mark = 0;
  #ticksWithoutCopy = -SILENT_TICKS;
  #ticks = 0;
  /** The holder that was last the first to confirm a record. */
  #fastest: Shipper | undefined;
  #hedge: Timer | undefined;
  #timer: Timer | undefined;

  constructor(options: ReplicationOptions) {
    this.#options = options;
    this.#startEnd = options.source.log.durablePosition;
    this.#peers = new PeerWatch(options.network);
    this.holder = new Holder({ ...options, peers: this.#peers });
    this.setPeers(options.peers, []);
  }

  get peers(): PeerWatch {
    return this.#peers;
  }

  get silentPeers(): string[] {
    return this.#peers.ids.filter((id) => !this.#peers.isHeard(id) && !this.#peers.isMute(id));
  }

  state(): ReplicationState {
    const reasonOf = (id: string, { ack }: Shipper): string => {
      if (this.#peers.isMute(id)) return `${id} does not run with ack replicated`;
      if (!this.#peers.isHeard(id)) return `${id} is unreachable`;
      return ack?.fault === undefined ? `${id} is catching up` : `${id} cannot write a copy (${ack.fault})`;
    };
    const shippers = [...this.#shippers];
    const reason = shippers.map(([id, shipper]) => reasonOf(id, shipper)).join(', ') || 'the site has no other broker';
    const holders = shippers.flatMap(([id, { copied }]) =>
      copied === undefined || !this.#peers.isHeard(id) ? [] : id,
    );
    const state = this.#mode;
    const canAcknowledge = state === 'replicated' || state === 'single';
    return { state, canAcknowledge, ...(state !== 'replicated' && { reason }), holders, heldBytes: this.holder.bytes };
  }

  setPeers(ids: readonly string[], removed: readonly string[]): void {
    const { brokerId } = this.#options;
    // Each broker prefers the next ones by name, which spreads the copies evenly.
    const sorted = ids.toSorted();
    const ring = [...sorted.filter((id) => id > brokerId), ...sorted.filter((id) => id < brokerId)];
    const known = new Map(this.#shippers);
    for (const [id, shipper] of known) if (!ring.includes(id)) shipper.reset();
    this.#shippers.clear();
    const create = (holder: string): Shipper =>
      new Shipper({ windowBytesMax: 1_024 * 1_024, ...this.#options, holder, startEnd: this.#startEnd });
    for (const id of ring)
      this.#shippers.set(
        id,
        known.getOrInsertComputed(id, () => create(id)),
      );
    this.#peers.set(ring);
    this.holder.onRemoved(removed);
  }

  /** Call before the links start. */
  start(): void {
    const { network, clock, site, source, release } = this.#options;
    const on = (kind: string, handle: (from: string, body: Buffer) => void): unknown =>
      network.onDatagram(
        kind,
        (from, body) => this.#stopped.signal.aborted || !this.#peers.has(from) || handle(from, body),
      );
    on(DATA, (from, body) => this.#peers.isHeard(from) && this.holder.receiverOf(from).onData(body));
    on(ACK, (from, body) => this.#onAck(this.#shippers.get(from) as Shipper, decode(ackSchema, body)));
    on(BEAT, (from, body) => {
      const beat = decode(beatSchema, body);
      if (beat?.site !== site) return;
      const isNew = !this.#peers.isHeard(from);
      this.#peers.onBeat(from, beat);
      if (isNew) this.#beat([from]);
      this.holder.receiverOf(from).setHolders(beat.holders);
      this.holder.receiverOf(from).acknowledge();
    });
    network.onReachableChanged((joined, left) => {
      for (const id of left) this.#shippers.get(id)?.reset();
      this.holder.onUnreachable(left);
      this.#beat(joined);
    });
    this.#mark = source.log.durablePosition;
    release(0);
    if (this.#shippers.size === 0) this.#enter('single');
    this.#timer = repeat(clock, TICK_MS, () => this.#tick());
  }

  /** Call when records have been synced. */
  onSynced(): void {
    const first = this.#mode === 'replicated' && this.#fastest?.copied !== undefined ? this.#fastest : undefined;
    for (const shipper of first === undefined ? this.#shippers.values() : [first]) shipper.flush();
    if (first === undefined || this.#hedge !== undefined) return;
    const awaited = this.#options.source.log.durablePosition;
    this.#hedge = this.#options.clock.setTimer(HEDGE_MS, () => {
      this.#hedge = undefined;
      if (this.#copied < awaited) this.#fastest = undefined;
      if (this.#copied < this.#options.source.log.durablePosition) this.onSynced();
    });
  }

  /** Releases all records, so call it only once no client can be acknowledged. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#timer?.cancel();
    this.#hedge?.cancel();
    for (const shipper of this.#shippers.values()) shipper.reset();
    this.#options.release(Number.POSITIVE_INFINITY);
    await this.holder.stop();
  }

  #onAck(shipper: Shipper, ack: Ack | undefined): void {
    if (ack === undefined) return;
    if (!shipper.isWanted) this.#choose();
    shipper.onAck(ack);
    const { copied } = shipper;
    if (copied === undefined) return;
    if (copied > this.#copied) this.#fastest = shipper;
    this.#copied = Math.max(this.#copied, copied);
    if (copied >= this.#mark) {
      this.#mark = this.#options.source.log.durablePosition;
      this.#ticksWithoutCopy = 0;
      this.#enter('replicated');
    }
    if (this.#mode === 'replicated' || this.#mode === 'starting') this.#options.release(this.#copied);
  }

  #tick(): void {
    this.#ticks += 1;
    this.#peers.tick();
    this.#choose();
    for (const shipper of this.#shippers.values()) {
      shipper.tick();
      if (this.#ticks % LAZY_TICKS === 0) shipper.flush();
    }
    this.#ticksWithoutCopy += 1;
    if (this.#ticksWithoutCopy >= SILENT_TICKS || this.#shippers.size === 0) {
      this.#mark = this.#options.source.log.durablePosition;
      this.#enter(this.#mustStop() ? 'stopped' : 'single');
    }
    this.#beat(this.#peers.ids);
    this.holder.tick();
  }

  /** Stopping helps only if devices can be acknowledged elsewhere, or here once a copy has caught up. */
  #mustStop(): boolean {
    const peers = this.#peers;
    const running = [...this.#shippers].filter(([id]) => peers.isHeard(id) || peers.isMute(id));
    const canHold = running.some(([id, { ack }]) => peers.isHeard(id) && ack?.fault === undefined);
    return peers.isOutnumbered && (running.length === 0 || (canHold && this.#mode !== 'single'));
  }

  /** Wants the first two peers that can write. A further one keeps its copy until two before it are current. */
  #choose(): void {
    let [usable, current] = [0, 0];
    for (const [id, shipper] of this.#shippers) {
      shipper.isWanted = usable < COPIES || (shipper.ack?.copy !== undefined && current < COPIES);
      if (!this.#peers.isHeard(id) || shipper.ack?.fault !== undefined) continue;
      usable += 1;
      if (shipper.copied !== undefined) current += 1;
    }
  }

  #enter(mode: Mode): void {
    if (mode === this.#mode) return;
    this.#mode = mode;
    this.#options.onState(mode);
    if (mode !== 'replicated') this.#options.release(Number.POSITIVE_INFINITY);
    // At once, because the promise in `holders` has changed.
    this.#beat(this.#peers.ids);
  }

  #beat(ids: readonly string[]): void {
    const { network, site } = this.#options;
    const held = this.holder.announced();
    const wanted = [...this.#shippers].flatMap(([id, { isWanted }]) => (isWanted ? id : []));
    for (const id of ids) {
      const shipper = this.#shippers.get(id);
      const isPromised = this.#peers.isOutnumbered && this.#mode !== 'single' && shipper?.ack?.fault === undefined;
      if (shipper !== undefined) network.send(id, BEAT, encode({ site, held, ...(isPromised && { holders: wanted }) }));
    }
  }
}
