import { type Claim, INCARNATION_MAX, type MemberState, precedence, type Update } from './claim.ts';
import { noSwimCounters, type StateChange, type SwimCounters, type SwimEffect, type SwimEvent } from './events.ts';
import { LocalHealth } from './local-health.ts';
import type { Path, SwimMessage } from './messages.ts';
import type { SwimOptions } from './options.ts';
import { Outbox } from './outbox.ts';
import { sample } from './probe-order.ts';
import { Prober } from './prober.ts';
import { Suspicion } from './suspicion.ts';
import { isLive, MemberTable, type MemberView } from './table.ts';

/*
 * SWIM (Das, Gupta and Motivala 2002), with the refinements of Lifeguard (Dadgar, Phillips and Currey 2018).
 *
 * Each member probes one other per period: with a ping and, if that times out, with indirect pings and a TCP ping. An
 * unresponsive member is suspected, and the suspicion is piggybacked on other messages. Every message to the suspect informs it,
 * and it refutes by raising its incarnation. An unrefuted suspicion marks it dead for all, the sooner the more members confirm
 * it.
 *
 * The member list comes from consensus. Non-members are ignored and no member is removed here: dead members are pinged
 * occasionally and become alive again when they respond.
 */

/** Dead members still receive gossip for this long, since they may only be partitioned. */
const GOSSIP_TO_THE_DEAD_MS = 10_000;
/** A leaving member notifies at most this many peers. */
const LEAVE_NOTICES_MAX = 16;

interface SwimMemberStatus extends Claim {
  sinceMs: number;
  heardMs: number | undefined;
}

export interface SwimStatus {
  incarnation: number;
  /** Lifeguard's local health score: 0 is healthy, and higher values lengthen this member's timeouts. */
  localHealth: number;
  members: SwimMemberStatus[];
  queued: number;
  queueDropped: number;
  counters: SwimCounters;
}

/** One SWIM member as a pure state machine: events in, effects out, with monotonic time passed as an argument. */
export class Swim {
  readonly #options: SwimOptions;
  readonly #table: MemberTable;
  readonly #outbox: Outbox;
  readonly #health: LocalHealth;
  readonly #prober: Prober;
  readonly #counters = noSwimCounters();
  #hasLeft = false;
  #isSynced = false;
  #gossipDueMs = 0;
  #syncDueMs = Number.POSITIVE_INFINITY;
  #deadPingDueMs = Number.POSITIVE_INFINITY;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(options: SwimOptions) {
    this.#options = options;
    this.#table = new MemberTable(options.name, options.forgetMs);
    this.#outbox = new Outbox(options, this.#table);
    this.#health = new LocalHealth(options.localHealthMax);
    const parts = { table: this.#table, outbox: this.#outbox, health: this.#health, counters: this.#counters };
    this.#prober = new Prober(options, parts, (view, nowMs) => this.#suspect(view, nowMs));
  }

  /** When the next tick is due; Infinity while idle. */
  get nextDueMs(): number {
    return this.#dueMs;
  }

  get name(): string {
    return this.#options.name;
  }

  get incarnation(): number {
    return this.#outbox.incarnation;
  }

  stateOf(name: string): MemberState | undefined {
    return this.#table.get(name)?.state;
  }

  step(event: SwimEvent, nowMs: number): SwimEffect[] {
    if (this.#hasLeft) return [];
    const lateMs = nowMs - this.#dueMs;
    if (lateMs > this.#options.lateMsMax) this.#onStalled(lateMs, nowMs);
    switch (event.type) {
      case 'members':
        this.#onMembers(event.names, nowMs);
        break;
      case 'message':
        this.#onMessage(event.from, event.path, event.message, nowMs);
        break;
      case 'refused':
        this.#onRefused(event.name, nowMs);
        break;
      case 'leave':
        this.#onLeave();
        break;
      case 'tick':
        this.#onTick(nowMs);
        break;
    }
    this.#dueMs = this.#hasLeft ? Number.POSITIVE_INFINITY : Math.max(nowMs, this.#firstDueMs());
    return this.#outbox.takeEffects();
  }

  status(): SwimStatus {
    return {
      incarnation: this.#outbox.incarnation,
      localHealth: this.#health.score,
      members: [...this.#table.all()].map(({ name, state, incarnation, sinceMs, heardMs }) => {
        const otherMs = this.#options.heardAtMs?.(name);
        const lastMs = otherMs === undefined ? heardMs : Math.max(otherMs, heardMs ?? otherMs);
        return { name, state, incarnation, sinceMs, heardMs: lastMs };
      }),
      queued: this.#outbox.queue.size,
      queueDropped: this.#outbox.queue.dropped,
      counters: { ...this.#counters, sent: this.#outbox.sent },
    };
  }

  #firstDueMs(): number {
    let dueMs = Math.min(this.#prober.dueMs, this.#syncDueMs, this.#deadPingDueMs, this.#table.forgetDueMs);
    if (this.#outbox.queue.size > 0) dueMs = Math.min(dueMs, this.#gossipDueMs);
    for (const { suspicion } of this.#table.all()) {
      if (suspicion !== undefined) dueMs = Math.min(dueMs, suspicion.deadlineMs);
    }
    return dueMs;
  }

  #onTick(nowMs: number): void {
    this.#table.forget(nowMs);
    this.#prober.tick(nowMs);
    this.#expireSuspicions(nowMs);
    if (nowMs >= this.#syncDueMs) this.#requestSync(nowMs);
    if (nowMs >= this.#deadPingDueMs) this.#pingDeadMember(nowMs);
    if (this.#outbox.queue.size > 0 && nowMs >= this.#gossipDueMs) this.#gossip(nowMs);
  }

  /** Peers' silence during our own stall means nothing, so extend all suspicions by the stall plus one probe period. */
  #onStalled(forMs: number, nowMs: number): void {
    this.#counters.stoodStill += 1;
    this.#outbox.note({ kind: 'stoodStill', forMs });
    this.#health.note(1);
    for (const { suspicion } of this.#table.all()) suspicion?.postpone(forMs + this.#options.probePeriodMs);
    this.#prober.startOver(nowMs);
  }

  #expireSuspicions(nowMs: number): void {
    const { name } = this.#options;
    for (const view of this.#table.all()) {
      if (view.suspicion === undefined || view.suspicion.deadlineMs > nowMs) continue;
      this.#counters.deaths += 1;
      this.#adopt(view, { name: view.name, incarnation: view.incarnation, state: 'dead', by: name }, nowMs);
    }
  }

  #gossip(nowMs: number): void {
    const { gossipFanout, gossipPeriodMs, random } = this.#options;
    this.#gossipDueMs = nowMs + gossipPeriodMs;
    const hears = (name: string): boolean => {
      const view = this.#table.get(name);
      return isLive(view) || (view?.state === 'dead' && nowMs - view.sinceMs < GOSSIP_TO_THE_DEAD_MS);
    };
    for (const to of sample(this.#table.names, gossipFanout, random, hears))
      this.#outbox.send(to, 'udp', { type: 'gossip' });
  }

  /** Exchanges the full member table with one peer (memberlist's "push-pull"), to recover missed gossip. */
  #requestSync(nowMs: number): void {
    const { syncPeriodMs, syncRetryMs, random } = this.#options;
    const everyMs = this.#isSynced ? syncPeriodMs : syncRetryMs;
    this.#syncDueMs = nowMs + everyMs * (0.75 + random.next() / 2);
    const [to] = sample(this.#table.names, 1, random, (name) => isLive(this.#table.get(name)));
    if (to !== undefined) this.#outbox.sendAll(to, 'tcp', true);
  }

  #pingDeadMember(nowMs: number): void {
    const { random, deadPingPeriodMs } = this.#options;
    const [dead] = sample(this.#table.names, 1, random, (name) => !isLive(this.#table.get(name)));
    const isAny = [...this.#table.all()].some((view) => !isLive(view));
    this.#deadPingDueMs = isAny ? nowMs + deadPingPeriodMs * (0.75 + random.next() / 2) : Number.POSITIVE_INFINITY;
    if (dead !== undefined) this.#outbox.send(dead, 'udp', { type: 'ping', sequence: this.#prober.nextSequence() });
  }

  #onMessage(from: string, path: Path, message: SwimMessage, nowMs: number): void {
    const sender = this.#table.get(from);
    if (sender === undefined) {
      this.#counters.fromNobody += 1;
      this.#outbox.note({ kind: 'fromNobody', from });
      return;
    }
    sender.heardMs = nowMs;
    this.#hear({ name: from, incarnation: message.incarnation, state: 'alive', by: from }, from, nowMs);
    for (const update of message.updates) this.#hear(update, from, nowMs);
    switch (message.type) {
      case 'ping':
        this.#outbox.send(
          from,
          path,
          { type: 'ack', sequence: message.sequence },
          this.#outbox.corrections(message.updates),
        );
        break;
      case 'ack':
        this.#prober.onAck(from, path, message.sequence);
        break;
      case 'pingReq':
        this.#prober.onPingReq(from, path, message, nowMs);
        break;
      case 'nack':
        this.#prober.onNack(from, message.sequence);
        break;
      case 'gossip':
        break;
      case 'sync':
        for (const claim of message.members) this.#hear({ ...claim, by: from }, from, nowMs);
        if (message.isAsking) this.#outbox.sendAll(from, path, false);
        else this.#isSynced = true;
        break;
    }
  }

  /** Handles an update received from `from` that originated at `update.by`. */
  #hear(update: Update, from: string, nowMs: number): void {
    if (update.name === this.#options.name) {
      this.#onClaimAboutSelf(update, from, nowMs);
      return;
    }
    const view = this.#table.get(update.name);
    const isOfAgreed = view !== undefined && (update.state !== 'suspect' || this.#isAgreed(update.by));
    if (!isOfAgreed) {
      if (view !== undefined || !this.#table.wasRemoved(update.name)) this.#counters.ofNobody += 1;
      return;
    }
    const order = precedence(update, view);
    if (order > 0) this.#adopt(view, update, nowMs);
    else if (order === 0 && update.state === 'suspect') this.#confirm(view, update.by, nowMs);
  }

  /** Refutes a claim that this member is not alive by raising its incarnation. This also overrides claims from its previous run. */
  #onClaimAboutSelf({ state, incarnation, by }: Update, from: string, nowMs: number): void {
    if (incarnation < this.#outbox.incarnation || (state === 'alive' && incarnation === this.#outbox.incarnation))
      return;
    if (state === 'alive') {
      this.#outbox.incarnation = incarnation;
      return;
    }
    if (incarnation >= INCARNATION_MAX) return;
    this.#outbox.incarnation = incarnation + 1;
    this.#counters.refutations += 1;
    this.#health.note(1);
    this.#outbox.note({ kind: 'refuted', state, incarnation: this.#outbox.incarnation, by });
    const { name: own } = this.#options;
    this.#passOn({ name: own, incarnation: this.#outbox.incarnation, state: 'alive' }, own, nowMs);
    if (this.#table.get(from) !== undefined) this.#outbox.send(from, 'udp', { type: 'gossip' });
  }

  #suspect(view: MemberView, nowMs: number): void {
    const { name: own } = this.#options;
    if (view.state === 'suspect') this.#confirm(view, own, nowMs);
    if (view.state !== 'alive') return;
    this.#counters.suspicions += 1;
    this.#adopt(view, { name: view.name, incarnation: view.incarnation, state: 'suspect', by: own }, nowMs);
    // Notify the suspect first, in case it is alive.
    this.#outbox.send(view.name, 'udp', { type: 'gossip' });
  }

  #confirm(view: MemberView, accuser: string, nowMs: number): void {
    if (view.suspicion?.confirm(accuser) !== true) return;
    this.#passOn(view, accuser, nowMs);
  }

  #adopt(view: MemberView, { state, incarnation, by }: Update, nowMs: number): void {
    const change: StateChange = { name: view.name, from: view.state, to: state, incarnation, by };
    view.incarnation = incarnation;
    view.suspicion = undefined;
    if (state !== view.state) view.sinceMs = nowMs;
    view.state = state;
    if (state === 'suspect') {
      view.suspicion = new Suspicion(this.#options, this.#table.liveCount, by, nowMs);
      this.#checkSuspect(view.name, by);
    }
    if (!isLive(view) && this.#deadPingDueMs === Number.POSITIVE_INFINITY) {
      this.#deadPingDueMs = nowMs + this.#options.deadPingPeriodMs;
    }
    this.#passOn(view, by, nowMs);
    if (change.from !== change.to) this.#outbox.changed(change);
  }

  /** A random subset of the members that hear a suspicion probe the suspect themselves. */
  #checkSuspect(name: string, by: string): void {
    const { name: own, checksPerSuspicion, random } = this.#options;
    if (by === own) return;
    if (random.next() * this.#table.names.length < checksPerSuspicion) this.#prober.promote(name);
  }

  #passOn(claim: Claim, by: string, nowMs: number): void {
    if (this.#outbox.queue.size === 0) this.#gossipDueMs = Math.max(this.#gossipDueMs, nowMs);
    this.#outbox.passOn(claim, by);
  }

  #onMembers(names: readonly string[], nowMs: number): void {
    const { added, removed } = this.#table.setNames(names, nowMs);
    for (const name of removed) this.#outbox.queue.forget(name);
    this.#prober.setNames(this.#table.names, nowMs);
    if (this.#table.names.length === 0) {
      this.#syncDueMs = Number.POSITIVE_INFINITY;
      this.#deadPingDueMs = Number.POSITIVE_INFINITY;
    } else if (added.length > 0) this.#syncDueMs = nowMs;
  }

  /**
   * The member's process has exited or is restarting. Suspect it immediately and, without waiting for confirmations, give it
   * refusedTimeoutMs to refute.
   */
  #onRefused(name: string, nowMs: number): void {
    const view = this.#table.get(name);
    if (view === undefined) return;
    this.#suspect(view, nowMs);
    view.suspicion?.refused(nowMs + this.#options.refusedTimeoutMs);
    this.#prober.promote(name);
  }

  #onLeave(): void {
    const { name, random } = this.#options;
    const farewell: Update = { name, incarnation: this.#outbox.incarnation, state: 'left', by: name };
    const hears = (other: string): boolean => isLive(this.#table.get(other));
    for (const to of sample(this.#table.names, LEAVE_NOTICES_MAX, random, hears)) {
      this.#outbox.send(to, 'udp', { type: 'gossip' }, [farewell]);
    }
    this.#hasLeft = true;
  }

  #isAgreed(name: string): boolean {
    return name === this.#options.name || this.#table.get(name) !== undefined;
  }
}
