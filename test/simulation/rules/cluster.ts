import { EventEmitter } from 'node:events';
import type { Random } from '../../../core/base/random/index.ts';
import { type Clock, VirtualClock } from '../../../core/base/time/index.ts';
import { SHARD_COUNT } from '../../../core/protocol/index.ts';
import type { Move } from '../../../gateway/edits/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';
import { type Gateway, startGateway } from './gateway.ts';
import { clientOf, type Host, LiveState, type Reading, type Write } from './host.ts';
import type { Scenario } from './scenario.ts';

/** How often a gateway writes its latest values to the live state, and commits its cursors at the broker. */
const SAVE_MS = 1_000;
const ELECTION_MS = 1_500;

export interface Node {
  name: string;
  state: LiveState;
  disk: Map<string, string>;
  /** The last KV revision that it has received. */
  revision: number;
  /** It cannot reach the KV store until then. */
  cutOffUntilMs: number;
  lastRanMs?: number;
  boot?: { gateway: Gateway; events: EventEmitter; lagMs: number; saveMs: number; seen: Set<Move> } | undefined;
}

interface Shard {
  journal: Reading[];
  owner: Node | undefined;
  /** When the owner got the shard or, without an owner, when it will get one. */
  sinceMs: number;
  /** Positions in the journal. A new owner starts at `committed`, so it may read again what the last one has read. */
  read: number;
  committed: number;
}

export interface Surroundings extends Pick<Host, 'publish' | 'command' | 'onError'> {
  onIngest(reading: Reading, node: Node): void;
  /** Records an event for the history that a failure prints. */
  note(text: string): void;
}

/** The gateways of a site, with their broker, shard map, KV store and leader. All times are wall times. */
export class Cluster {
  readonly clock = new VirtualClock(Date.parse('2027-01-15T12:00:00Z'));
  readonly nodes: Node[] = [];
  readonly shards = Array.from(
    { length: SHARD_COUNT },
    (): Shard => ({ journal: [], owner: undefined, sinceMs: 0, read: 0, committed: 0 }),
  );
  leader: Node | undefined;
  readonly #store = new MemoryStore(this.clock);
  readonly #stops: (() => Promise<void>)[] = [];
  readonly #writes: Write[] = [];
  readonly #unfollowed: Move[] = [];
  readonly #scenario: Scenario;
  readonly #random: Random;
  readonly #outside: Surroundings;
  #electionMs = 0;
  #following: Node['boot'];

  constructor(scenario: Scenario, random: Random, outside: Surroundings) {
    [this.#scenario, this.#random, this.#outside] = [scenario, random, outside];
    // Stops only the expiry of leases, which nothing here uses.
    this.#store.stop();
  }

  get running(): Node[] {
    return this.nodes.filter(({ boot }) => boot);
  }

  hasQuorum(node: Node): boolean {
    const isIn = ({ boot, cutOffUntilMs }: Node): boolean => !!boot && this.clock.wallMs() >= cutOffUntilMs;
    return isIn(node) && 2 * this.nodes.filter(isIn).length > this.nodes.length;
  }

  /** Adds a gateway with an empty disk, which cannot read the rules for `cutOffMs`. */
  join(cutOffMs = 0): Node {
    const [name, state] = [`gateway-${this.nodes.length + 1}`, new LiveState(this.#writes, this.clock)];
    const node = { name, state, disk: new Map(), revision: 0, cutOffUntilMs: this.clock.wallMs() + cutOffMs };
    this.nodes.push(node);
    for (const { boot } of this.nodes)
      boot?.events.emit(
        'members',
        this.nodes.map((each) => each.name),
      );
    this.start(node);
    return node;
  }

  start(node: Node): void {
    const [{ name, state, disk, lastRanMs }, events] = [node, new EventEmitter()];
    const boot = { events, lagMs: 50 + this.#random.below(900), saveMs: 0, seen: new Set(state.moves) } as NonNullable<
      Node['boot']
    >;
    const [startedMs, isRunning] = [this.clock.wallMs(), (): boolean => node.boot === boot];
    const clock: Clock = {
      monotonicMs: () => this.clock.wallMs() - startedMs,
      wallMs: () => this.clock.wallMs(),
      setTimer: (ms, callback) => this.clock.setTimer(ms, () => isRunning() && callback()),
    };
    const listen = (event: string, listener: Parameters<EventEmitter['on']>[1]) => {
      events.on(event, listener);
      return () => void events.off(event, listener);
    };
    const bootOf = (peer: string) => this.nodes.find((each) => each.name === peer)?.boot;
    const link = { isUp: () => isRunning() && this.hasQuorum(node), revision: () => node.revision };
    const coordinator = new MemoryCoordinator(this.#store);
    node.boot = boot;
    const host: Host = {
      ...this.#outside,
      name,
      clock,
      state,
      disk,
      random: this.#random.fork(`${name}/${startedMs}`),
      coordinator: clientOf(coordinator, clock, link),
      transport: {
        isUp: (peer) => !!bootOf(peer),
        peers: () =>
          this.nodes.flatMap((each) => (each === node ? [] : ({ id: each.name, isUp: !!each.boot } as never))),
        onPeerUp: (listener) => listen('peer', listener),
        onFrame: (channel, listener) => listen(`frame/${channel}`, listener),
        send: (peer, channel, bytes) => {
          const to = isRunning() && bootOf(peer);
          if (to)
            this.clock.setTimer(
              2,
              () => bootOf(peer) === to && to.events.emit(`frame/${channel}`, name, Buffer.from(bytes)),
            );
          return !!to;
        },
      },
      onLeadership: (listener) => listen('leadership', listener),
      onMembers: (listener) => {
        listener(this.nodes.map((each) => each.name));
        return listen('members', listener);
      },
      stored: (device) =>
        this.shards
          .flatMap(({ journal, read, committed }) => journal.slice(0, Math.max(read, committed)))
          .filter((reading) => reading.device.name === device),
      owns: (shard) => this.shards[shard]!.owner === node,
      status: () => ({
        currentShards: this.shards.flatMap(({ owner, read, journal }, at) =>
          owner === node && journal.length - read < 50 ? at : [],
        ),
        upMs: clock.monotonicMs(),
        lastRanMs,
      }),
    };
    boot.gateway = startGateway(host, this.#scenario);
    this.#stops.push(boot.gateway.stop, () => coordinator.close());
    for (const peer of this.running) if (peer !== node) peer.boot?.events.emit('peer', name);
  }

  /** Stops every boot, since Node.js keeps a signal of `AbortSignal.any` and its listeners alive until it aborts. */
  close(): void {
    for (const node of this.nodes) node.boot = undefined;
    for (const stop of this.#stops) void stop();
  }

  /** As SIGKILL. Its shards have no owner for `takeoverMs`. */
  crash(node: Node, takeoverMs: number): void {
    [node.boot, node.lastRanMs] = [undefined, this.clock.wallMs()];
    this.move(
      this.shards.filter(({ owner }) => owner === node),
      undefined,
      takeoverMs,
    );
  }

  /** Gives shards to a gateway or, without one, to any after `gapMs`. */
  move(shards: Shard[], to: Node | undefined, gapMs = 0): void {
    const moved = shards.filter(({ owner }) => owner !== to);
    for (const [owner, lost] of Map.groupBy(moved, (shard) => shard.owner))
      owner?.boot?.gateway.loseShards(new Set(lost.map((shard) => this.shards.indexOf(shard))));
    for (const shard of moved)
      Object.assign(shard, { owner: to, sinceMs: this.clock.wallMs() + gapMs, read: shard.committed });
  }

  rename(node: Node, own: string, to: string): void {
    const atMs = this.clock.wallMs();
    const move: Move = {
      kind: 'rename',
      id: to,
      from: own,
      to,
      names: [[own, to]],
      atMs,
      firstMs: 0,
      by: 'ada',
      summary: '',
    };
    node.boot?.gateway.rename(move);
    this.#unfollowed.push(move);
    this.#seeMoves(node);
  }

  /** Call after each advance of the clock. */
  step(): void {
    const [nowMs, running] = [this.clock.wallMs(), this.running];
    this.#elect();
    for (const node of running) {
      if (this.hasQuorum(node)) node.revision = this.#store.machine.revision;
      node.state.pull(nowMs - node.boot!.lagMs);
      this.#seeMoves(node);
    }
    for (const shard of this.shards) {
      if (!shard.owner && nowMs >= shard.sinceMs && running.length > 0)
        this.move([shard], running[this.#random.below(running.length)]);
      while (shard.owner && shard.read < shard.journal.length) {
        const reading = shard.journal[shard.read++]!;
        shard.owner.boot!.gateway.ingest(reading, reading.receivedMs > shard.sinceMs);
        this.#outside.onIngest(reading, shard.owner);
      }
    }
    for (const node of running.filter(({ boot }) => nowMs >= boot!.saveMs)) {
      node.boot!.saveMs = nowMs + SAVE_MS;
      node.boot!.gateway.saveValues();
      for (const shard of this.shards) if (shard.owner === node) shard.committed = shard.read;
    }
    this.#followMoves();
  }

  #elect(): void {
    const nowMs = this.clock.wallMs();
    if (this.leader && this.hasQuorum(this.leader)) return;
    const candidates = this.nodes.filter((node) => this.hasQuorum(node));
    if (this.leader || candidates.length === 0) this.#electionMs = nowMs + ELECTION_MS;
    this.leader?.boot?.events.emit('leadership', undefined);
    this.leader = nowMs < this.#electionMs ? undefined : candidates[this.#random.below(candidates.length)];
    this.leader?.boot?.events.emit('leadership', nowMs);
    if (this.leader) this.#outside.note(`${this.leader.name} leads`);
  }

  #seeMoves({ state, boot }: Node): void {
    for (const move of state.moves) if (boot && boot.seen.size < boot.seen.add(move).size) boot.gateway.seeMove(move);
  }

  #followMoves(): void {
    const [[move], boot] = [this.#unfollowed, this.leader?.boot];
    if (!move || !boot?.seen.has(move) || this.#following === boot) return;
    this.#following = boot;
    boot.gateway
      .followMove(move)
      .then(
        () => this.#unfollowed[0] === move && this.#unfollowed.shift(),
        () => {},
      )
      .finally(() => (this.#following = undefined));
  }
}
