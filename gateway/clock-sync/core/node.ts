import type { StepCause, TimeDoubt } from '../../../core/base/time/index.ts';
import {
  type Line,
  LineTracker,
  type MeshTime,
  PPM,
  SlewedClock,
  shownAt,
} from '../../../core/device/clock-sync/mesh-time/index.ts';
import { type ClockEffect, type ClockEvent, type ClockNote, REFUSAL_REASONS, type RefusalReason } from './events.ts';
import { type Correction, Master, type Step } from './master.ts';
import type { Adjust, ClockMessage } from './messages.ts';
import {
  type ClockNodeOptions,
  COLLECT_SHARE,
  REFERENCE_TRACKER,
  SLEEP_UNCERTAINTY_MS,
  SLEWED_MS_MAX,
  STALE_ROUNDS,
} from './options.ts';
import { OwnSystemClock } from './own-system-clock.ts';
import type { SavedClock } from './saved-clock.ts';
import { type ClockNodeStatus, memberStatusOf } from './status.ts';

const SAVE_INTERVAL_MS = 60_000;

/**
 * The clock of one gateway, as member or master. A pure state machine: events in, effects out, with monotonic time passed as an
 * argument.
 */
export class ClockNode {
  readonly clock: SlewedClock;
  readonly #options: ClockNodeOptions;
  readonly #reference: LineTracker;
  readonly #system: OwnSystemClock;
  readonly #refused = Object.fromEntries(REFUSAL_REASONS.map((reason) => [reason, 0])) as Record<RefusalReason, number>;
  #effects: ClockEffect[] = [];
  #master: Master | undefined;
  #members: readonly string[] = [];
  #leader: string | undefined;
  /** The highest term seen. */
  #term = -1;
  #followed: { master: string; term: number } | undefined;
  #round = 0;
  #correctionMs: number | undefined;
  #epoch: string | undefined;
  #isSettled: boolean;
  /** How often the master has stepped mesh time; -1 before its first `adjust` message. */
  #stepCount = -1;
  /** Length of the last system suspend, and how many more rounds the master may use clock measurements from before it. */
  #slept = { forMs: 0, rounds: 0 };
  /** Whether an operator set the time. Like `#systemDoubt` (why the system clocks may be wrong), it is copied from the time master. */
  #isPinned: boolean;
  #systemDoubt: Adjust['doubt'];
  #isAlarmed = false;
  #phase: 'begin' | 'end' = 'begin';
  #dueMs: number;
  #earliestRoundMs = 0;
  #saveDueMs: number;
  #disagreements = 0;

  constructor(
    options: ClockNodeOptions,
    start: { monotonicMs: number; wallMs: number; saved: SavedClock | undefined },
  ) {
    this.#options = options;
    const { saved } = start;
    this.#isSettled = saved?.isSettled ?? false;
    this.#system = new OwnSystemClock(start, options.plausibleSinceMs);
    const pinnedAheadMs = this.#system.pinnedAheadMs(saved);
    this.#isPinned = pinnedAheadMs !== undefined;
    const wallMs = start.wallMs + (pinnedAheadMs ?? 0);
    this.clock = new SlewedClock({ ...start, wallMs, rate: 1 + (saved?.frequencyPpm ?? 0) * PPM }, options.slew);
    this.#reference = new LineTracker({ ...options.tracker, ...REFERENCE_TRACKER });
    this.#dueMs = start.monotonicMs;
    this.#saveDueMs = start.monotonicMs + SAVE_INTERVAL_MS;
  }

  get nextDueMs(): number {
    return this.#dueMs;
  }

  at(monotonicMs: number): MeshTime {
    return this.clock.at(monotonicMs);
  }

  step(event: ClockEvent, nowMs: number): ClockEffect[] {
    this.#effects = [];
    if (this.#phase === 'begin' && this.#master?.isStable && this.#needsRound(event))
      this.#dueMs = Math.max(nowMs, this.#earliestRoundMs);
    switch (event.type) {
      case 'role':
        this.#onRole(event, nowMs);
        break;
      case 'exchange':
        this.#master?.view(event.peer)?.addExchange(event.boot, event.path, event.exchange);
        break;
      case 'message':
        this.#onMessage(event.from, event.message, nowMs);
        break;
      case 'reference':
        this.#reference.addReading(event.atMs, event.utcMs, event.uncertaintyMs);
        break;
      case 'set':
        this.#onSet(event, nowMs);
        break;
      case 'system':
        this.#onSystemJump(event, nowMs);
        this.#requestRound(nowMs);
        break;
      case 'slept':
        this.#onSlept(event.forMs, nowMs);
        break;
      case 'tick':
        this.#onTick(nowMs);
        break;
    }
    return this.#effects;
  }

  /** UTC according to this gateway's reference, if it has a recent sample. */
  referenceNow(nowMs: number): { ms: number; uncertaintyMs: number } | undefined {
    return this.#master?.referenceNow(nowMs);
  }

  get epoch(): string | undefined {
    return this.#epoch;
  }

  /** Why this gateway's time may be wrong; undefined if it is trusted. Does not take a recent clock step into account. */
  doubt(nowMs: number): TimeDoubt | undefined {
    const { kind } = this.clock;
    const isChosen = kind === 'absolute' || (kind === 'relative' && this.#isPinned);
    if (isChosen) return undefined;
    if (this.#shownMs(nowMs) < this.#options.plausibleSinceMs) return 'implausible';
    if (kind !== 'none') return this.#systemDoubt;
    return this.#system.isSuspect(nowMs) ? 'behind' : 'unsynchronized';
  }

  get isMaster(): boolean {
    return this.#master !== undefined;
  }

  status(nowMs: number): ClockNodeStatus {
    const { ms, uncertaintyMs } = this.clock.at(nowMs);
    const master = this.#master;
    return {
      kind: this.clock.kind,
      ms,
      uncertaintyMs,
      master: this.#followed?.master,
      term: this.#term,
      round: master?.round ?? this.#round,
      frequencyPpm: this.clock.frequencyPpm,
      behindMs: this.clock.behindMs(nowMs),
      correctionMs: this.#correctionMs,
      steps: this.clock.steps,
      isSettled: master?.isSettled ?? this.#isSettled,
      isAlarmed: this.#isAlarmed,
      isPinned: this.#isPinned,
      refused: { ...this.#refused },
      members: (master?.views ?? []).map((view) => memberStatusOf(view, nowMs)),
      ...(master?.lastAverage && { lastAverage: master.lastAverage }),
      disagreements: this.#disagreements + (master?.disagreements ?? 0),
    };
  }

  /** Whether the event calls for an early sync round. While the clocks are stable, the master otherwise waits longer between rounds. */
  #needsRound(event: ClockEvent): boolean {
    if (event.type === 'role') return event.members.some((name) => !this.#members.includes(name));
    if (event.type === 'message') return event.message?.type === 'report';
    return event.type !== 'tick' && event.type !== 'exchange';
  }

  /** Sends the master an unsolicited report, which cuts short the longer wait between sync rounds that applies while clocks are stable. */
  #requestRound(nowMs: number): void {
    if (this.#options.stableBackoff === 1) return;
    const leader = this.#members.find((name) => name === this.#leader);
    if (leader !== undefined && leader !== this.#options.name) this.#report(leader, this.#term, this.#round, nowMs);
  }

  #onRole(event: ClockEvent & { type: 'role' }, nowMs: number): void {
    const { term, isMaster, leader, members } = event;
    this.#members = members;
    const isNewLeader = leader !== this.#leader;
    this.#leader = leader;
    this.#term = Math.max(this.#term, term);
    if (!isMaster) {
      this.#resign();
      if (isNewLeader && this.clock.kind === 'none') this.#requestRound(nowMs);
      return;
    }
    if (this.#master?.term === term) {
      this.#master.setMembers(members);
      return;
    }
    this.#resign();
    this.#master = new Master(this.#options, this.clock, this.#reference, {
      term,
      members,
      isSettled: this.#isSettled,
      stepCount: Math.max(0, this.#stepCount),
      isPinned: this.#isPinned,
      system: this.#system,
      epoch: this.#epoch,
    });
    this.#phase = 'begin';
    this.#dueMs = nowMs;
  }

  #resign(): void {
    if (this.#master === undefined) return;
    this.#isSettled = this.#master.isSettled;
    this.#disagreements += this.#master.disagreements;
    this.#stepCount = this.#master.stepCount;
    this.#master = undefined;
  }

  #onTick(nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    const { roundMs, stableBackoff } = this.#options;
    const master = this.#master;
    if (master === undefined) {
      this.#dueMs = nowMs + roundMs * stableBackoff;
    } else if (this.#phase === 'begin') {
      this.#beginRound(master);
      this.#phase = 'end';
      this.#dueMs = nowMs + roundMs * COLLECT_SHARE;
    } else {
      this.#endRound(master, nowMs);
      this.#phase = 'begin';
      this.#earliestRoundMs = nowMs + roundMs * (1 - COLLECT_SHARE);
      this.#dueMs = this.#earliestRoundMs + (master.isStable ? roundMs * (stableBackoff - 1) : 0);
    }
    this.#watch(nowMs);
    if (nowMs >= this.#saveDueMs) this.#save(nowMs);
  }

  #beginRound(master: Master): void {
    const { probesPerRound: count, probeSpacingMs: spacingMs } = this.#options;
    master.beginRound();
    for (const { name } of master.views) {
      this.#effects.push({ type: 'probe', peer: name, count, spacingMs });
      this.#send(name, { type: 'ask', term: master.term, round: master.round });
    }
  }

  #endRound(master: Master, nowMs: number): void {
    const step = master.dueStep(nowMs);
    if (step !== undefined) this.#stepMesh(master, step, nowMs);
    const wasNone = this.clock.kind === 'none';
    const beforeMs = this.#shownMs(nowMs);
    const disagreed = master.disagreements;
    const corrections: Correction[] = master.endRound(nowMs);
    if (wasNone && master.views.length > 0 && master.lastAverage)
      this.#note({ kind: 'averaged', average: master.lastAverage });
    for (const { to, adjust } of corrections) this.#send(to, adjust);
    if (this.clock.kind === 'none') return;
    const { name } = this.#options;
    this.#followed = { master: name, term: master.term };
    this.#epoch = master.epoch;
    this.#correctionMs = this.clock.behindMs(nowMs);
    this.#isPinned = master.isPinned;
    this.#systemDoubt = master.doubt;
    if (wasNone) this.#stepped('first', beforeMs, name, nowMs);
    if (disagreed === 0 && master.disagreements > 0) {
      this.#note({ kind: 'disagreement', clocks: master.views.map((view) => view.name) });
    }
  }

  #onMessage(from: string, message: ClockMessage | undefined, nowMs: number): void {
    // A member's unsolicited report can reach a newly elected leader before it has become clock master. The sender is not at fault, so the
    // report is dropped without being counted as refused.
    const mayBecomeMaster = this.#master === undefined && (this.#leader ?? this.#options.name) === this.#options.name;
    if (message?.type === 'report' && mayBecomeMaster && message.term >= this.#term) return;
    const reason = this.#refusal(from, message);
    if (reason !== undefined) {
      this.#refused[reason] += 1;
      this.#note({ kind: 'refused', from, reason });
      return;
    }
    // Treat the sender of a newer term as the leader: its messages may arrive before the election result does.
    if (message !== undefined && message.term > this.#term) this.#leader = from;
    switch (message?.type) {
      case 'ask':
        this.#term = Math.max(this.#term, message.term);
        this.#report(from, message.term, message.round, nowMs);
        break;
      case 'report':
        this.#master?.view(from)?.addReport(message);
        break;
      case 'adjust':
        this.#adjust(from, message, nowMs);
        break;
    }
  }

  #refusal(from: string, message: ClockMessage | undefined): RefusalReason | undefined {
    if (message === undefined) return 'malformed';
    if (!this.#members.includes(from)) return 'unknownSender';
    if (message.type === 'report') return message.term === this.#master?.term ? undefined : 'staleTerm';
    if (message.term < this.#term) return 'staleTerm';
    if (message.term === this.#term && this.#leader !== undefined && this.#leader !== from) return 'notLeader';
    if (message.type !== 'adjust') return undefined;
    if (message.boot !== this.#options.boot) return 'otherLife';
    return message.term === this.#followed?.term && message.round <= this.#round ? 'staleRound' : undefined;
  }

  #report(to: string, term: number, round: number, nowMs: number): void {
    const { uncertaintyMs } = this.clock.at(nowMs);
    this.#send(to, {
      type: 'report',
      term,
      round,
      boot: this.#options.boot,
      stretch: this.clock.stretch,
      kind: this.clock.kind,
      uncertaintyMs: Number.isFinite(uncertaintyMs) ? uncertaintyMs : null,
      ...(this.#epoch === undefined ? {} : { epoch: this.#epoch }),
      followedTerm: this.#followed?.term ?? -1,
      system: { aheadMs: this.#system.aheadMs, isSuspect: this.#system.isSuspect(nowMs) },
      isPinned: this.#isPinned,
    });
  }

  #adjust(from: string, { term, round, target, quality, ...rest }: Adjust, nowMs: number): void {
    this.#term = term;
    this.#followed = { master: from, term };
    this.#round = round;
    this.#isSettled = rest.isSettled;
    this.#epoch = rest.epoch;
    this.#correctionMs = rest.correctionMs;
    const wasNone = this.clock.kind === 'none';
    const isNewStep = rest.stepCount > Math.max(0, this.#stepCount);
    this.#stepCount = rest.stepCount;
    this.#isPinned = rest.isPinned;
    this.#systemDoubt = rest.doubt;
    const beforeMs = this.#shownMs(nowMs);
    const stepCause = isNewStep ? (rest.stepCause ?? 'mesh') : undefined;
    const cause = wasNone ? 'first' : this.#causeToStep(target, quality.uncertaintyMs, stepCause, nowMs);
    if (cause === undefined) {
      this.clock.follow(target, quality, nowMs);
      return;
    }
    this.clock.step(target, quality, nowMs);
    this.#stepped(cause, beforeMs, from, nowMs);
  }

  /**
   * Why this member must step its clock; undefined to slew instead. When the master stepped automatically, a member that is
   * already close to the new time only slews: the error may have been only in members that restarted.
   */
  #causeToStep(target: Line, uncertaintyMs: number, told: StepCause | undefined, nowMs: number): StepCause | undefined {
    if (this.#isBehindBySleep(target, nowMs)) return 'suspend';
    if (told === 'operator' || told === 'suspend') return told;
    const offMs = Math.abs(shownAt(target, nowMs) - this.clock.at(nowMs).ms);
    return offMs > SLEWED_MS_MAX + (told === undefined ? uncertaintyMs : 0) ? (told ?? 'mesh') : undefined;
  }

  /** Whether this clock lags the target because it stopped during a suspend. */
  #isBehindBySleep(target: Line, nowMs: number): boolean {
    if (this.#slept.rounds === 0) return false;
    this.#slept.rounds -= 1;
    const isBehind = shownAt(target, nowMs) - this.clock.at(nowMs).ms > this.#slept.forMs / 2;
    if (isBehind) this.#slept.rounds = 0;
    return isBehind;
  }

  /** A master steps mesh time forward by the length of the suspend; members and devices follow as for an operator's step. */
  #onSlept(forMs: number, nowMs: number): void {
    // Measurements against our monotonic clock are invalid now that it has paused.
    this.#reference.forget();
    this.#master?.forgetClocks();
    this.#slept = { forMs, rounds: STALE_ROUNDS };
    const { kind } = this.clock;
    if (this.#master === undefined || kind === 'none') return;
    const { ms, uncertaintyMs } = this.clock.at(nowMs);
    const ofSleepMs = kind === 'absolute' ? uncertaintyMs + SLEEP_UNCERTAINTY_MS : 0;
    this.#stepMesh(this.#master, { shownMs: ms + forMs, uncertaintyMs: ofSleepMs, kind, cause: 'suspend' }, nowMs);
  }

  #onSet({ shownMs, uncertaintyMs, kind, isSystemTime }: ClockEvent & { type: 'set' }, nowMs: number): void {
    const master = this.#master;
    if (master === undefined) return;
    master.isPinned = kind === 'relative' && isSystemTime !== true;
    this.#isPinned = master.isPinned;
    this.#systemDoubt = undefined;
    if (isSystemTime) this.#system.confirm();
    this.#stepMesh(master, { shownMs, uncertaintyMs, kind, cause: 'operator' }, nowMs);
  }

  /** Handles a jump of the system clock. It shifts this gateway's time only while there is no mesh time yet. */
  #onSystemJump({ wallMs, isSuspend }: ClockEvent & { type: 'system' }, nowMs: number): void {
    const byMs = wallMs - this.#system.at(nowMs);
    this.#system.aheadMs += byMs;
    if (!isSuspend) this.#system.confirm();
    if (this.clock.kind !== 'none') {
      if (this.#isPinned) this.#save(nowMs);
      return;
    }
    if (isSuspend || !this.#isPinned) this.clock.shift(byMs);
    this.#effects.push({ type: 'step', step: { byMs, toMs: wallMs, cause: isSuspend ? 'suspend' : 'correction' } });
  }

  #stepMesh(master: Master, step: Step, nowMs: number): void {
    const beforeMs = this.#shownMs(nowMs);
    master.set(step, nowMs);
    this.#stepped(step.cause, beforeMs, this.#options.name, nowMs);
  }

  #stepped(cause: StepCause, beforeMs: number, master: string, nowMs: number): void {
    const toMs = this.clock.at(nowMs).ms;
    const byMs = toMs - beforeMs;
    this.#effects.push({ type: 'step', step: { byMs, toMs, cause } });
    if (cause === 'first') this.#note({ kind: 'synchronised', master, steppedByMs: byMs });
    else this.#note({ kind: 'set', byMs, master, cause });
    this.#save(nowMs);
  }

  /** The time used for this gateway's timestamps. */
  #shownMs(nowMs: number): number {
    return this.clock.kind === 'none' ? this.#system.at(nowMs) : this.clock.at(nowMs).ms;
  }

  #watch(nowMs: number): void {
    if (this.clock.kind === 'none') return;
    const { uncertaintyMs } = this.clock.at(nowMs);
    const isAlarmed = uncertaintyMs > this.#options.uncertaintyMsMax;
    if (isAlarmed === this.#isAlarmed) return;
    this.#isAlarmed = isAlarmed;
    this.#note({ kind: isAlarmed ? 'uncertain' : 'certain', uncertaintyMs });
  }

  #save(nowMs: number): void {
    this.#saveDueMs = nowMs + SAVE_INTERVAL_MS;
    if (this.clock.kind === 'none') return;
    const isSettled = this.#master?.isSettled ?? this.#isSettled;
    const { ms } = this.clock.at(nowMs);
    // While the time may be wrong, keep the previous run's saved time if the system clock is well behind it, so that the lag is
    // still detected after another restart.
    const lastMs = (this.doubt(nowMs) === undefined ? undefined : this.#system.recordAheadMs(nowMs)) ?? Math.round(ms);
    const saved: SavedClock = { version: 1, frequencyPpm: this.clock.frequencyPpm, isSettled, lastMs };
    if (this.#isPinned) saved.pin = { aheadMs: ms - this.#system.at(nowMs), systemAheadMs: this.#system.aheadMs };
    this.#effects.push({ type: 'save', saved });
  }

  #send(to: string, message: ClockMessage): void {
    this.#effects.push({ type: 'send', to, message });
  }

  #note(note: ClockNote): void {
    this.#effects.push({ type: 'note', note });
  }
}
