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
 * Each member probes one other in each period: by a ping, and if that is not answered by pings through others and over the connection
 * between the two. Who does not answer is suspected; the suspicion spreads on the messages that are sent anyway. The suspect
 * is told by everybody who writes to it, and refutes by a higher incarnation. A suspicion that was not refuted in time makes a
 * member dead, in the eyes of all: the more members suspect it too, the sooner.
 *
 * Who is a member is agreed elsewhere. Of others nothing is heard, and nobody is removed here: the dead are pinged now and then, and are
 * alive again when they answer.
 */

/** The dead are told what is said of them for so long, as if they lived: they may have been cut off. */
const GOSSIP_TO_THE_DEAD_MS = 10_000;
/** Those who leave tell so many. */
const FAREWELLS_MAX = 16;

export interface SwimMemberStatus extends Claim {
  sinceMs: number;
  heardMs: number | undefined;
}

export interface SwimStatus {
  incarnation: number;
  /** 0 is well. */
  localHealth: number;
  members: SwimMemberStatus[];
  queued: number;
  queueDropped: number;
  counters: SwimCounters;
}

/** One member. A pure machine: events in, effects out, every moment passed in by the monotonic clock of the machine. */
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

  /** When it wants its next tick; infinite while there is nothing to do. */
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
    if (lateMs > this.#options.lateMsMax) this.#onStoodStill(lateMs, nowMs);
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
        return { name, state, incarnation, sinceMs, heardMs };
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

  // What is due.

  #onTick(nowMs: number): void {
    this.#table.forget(nowMs);
    this.#prober.tick(nowMs);
    this.#expireSuspicions(nowMs);
    if (nowMs >= this.#syncDueMs) this.#askForAll(nowMs);
    if (nowMs >= this.#deadPingDueMs) this.#pingOneOfTheDead(nowMs);
    if (this.#outbox.queue.size > 0 && nowMs >= this.#gossipDueMs) this.#gossip(nowMs);
  }

  /** Silence while nobody listened says nothing of the others: they get that time again, and a period to be heard in. */
  #onStoodStill(forMs: number, nowMs: number): void {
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

  /** Exchanges all that is held with one other ("push-pull" of memberlist): what gossip has missed is made up for. */
  #askForAll(nowMs: number): void {
    const { syncPeriodMs, syncRetryMs, random } = this.#options;
    const everyMs = this.#isSynced ? syncPeriodMs : syncRetryMs;
    this.#syncDueMs = nowMs + everyMs * (0.75 + random.next() / 2);
    const [to] = sample(this.#table.names, 1, random, (name) => isLive(this.#table.get(name)));
    if (to !== undefined) this.#outbox.sendAll(to, 'tcp', true);
  }

  #pingOneOfTheDead(nowMs: number): void {
    const { random, deadPingPeriodMs } = this.#options;
    const [dead] = sample(this.#table.names, 1, random, (name) => !isLive(this.#table.get(name)));
    const isAny = [...this.#table.all()].some((view) => !isLive(view));
    this.#deadPingDueMs = isAny ? nowMs + deadPingPeriodMs * (0.75 + random.next() / 2) : Number.POSITIVE_INFINITY;
    if (dead !== undefined) this.#outbox.send(dead, 'udp', { type: 'ping', sequence: this.#prober.nextSequence() });
  }

  // What is said.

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

  /** `from` is who told it, `update.by` who has found it out. */
  #hear(update: Update, from: string, nowMs: number): void {
    if (update.name === this.#options.name) {
      this.#hearOfOneself(update, from, nowMs);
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

  /** Who is said to be gone and is not raises its incarnation. What an earlier life has said of itself is contradicted alike. */
  #hearOfOneself({ state, incarnation, by }: Update, from: string, nowMs: number): void {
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
    // It hears of it first, should it live.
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

  /** Some of those who hear of a suspicion probe the suspect themselves. */
  #checkSuspect(name: string, by: string): void {
    const { name: own, checksPerSuspicion, random } = this.#options;
    if (by === own) return;
    if (random.next() * this.#table.names.length < checksPerSuspicion) this.#prober.promote(name);
  }

  #passOn(claim: Claim, by: string, nowMs: number): void {
    if (this.#outbox.queue.size === 0) this.#gossipDueMs = Math.max(this.#gossipDueMs, nowMs);
    this.#outbox.passOn(claim, by);
  }

  // What comes from outside.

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
   * The process of that member has ended, or is starting again: no confirmation is waited for. It is suspected at once and has
   * refusedTimeoutMs to say that it lives.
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
    for (const to of sample(this.#table.names, FAREWELLS_MAX, random, hears)) {
      this.#outbox.send(to, 'udp', { type: 'gossip' }, [farewell]);
    }
    this.#hasLeft = true;
  }

  #isAgreed(name: string): boolean {
    return name === this.#options.name || this.#table.get(name) !== undefined;
  }
}
