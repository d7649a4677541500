import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { TokenBucket } from '../../../core/base/structures/index.ts';
import { type Clock, type ClockStep, delay, type Span, type Timer, waitAtMost } from '../../../core/base/time/index.ts';
import type { AutomationFault, Obstacle } from '../../../core/protocol/automations/automation-facts.ts';
import { factText } from '../../../core/protocol/wording/automation-text.ts';
import type { Transport } from '../../cluster/transport/index.ts';
import { type Beat, Election, READY_MS, SILENCE_MS } from '../../latest/index.ts';
import { Actor, logged, type Round } from './core/actor.ts';
import type { Directory } from './core/condition.ts';
import type { Override } from './core/controller.ts';
import { Inputs } from './core/inputs.ts';
import { routedAction } from './core/route.ts';
import { type Action, keyOf, type Now, type Rule, type Sample, type Target } from './core/rule.ts';
import { type Output, revised, type Snapshot, Table, withRecentFacts } from './core/table.ts';
import type { Outages } from './outages.ts';

const CHANNEL = 'automations';
const TICK_MS = { regular: 500, soon: 20 };
/** Allows for a delay of a dead peer's last heartbeat that the clocks are too inexact to show. */
const TRANSIT_MS = 100;
/** Inputs and running timers are saved at least this often. */
const SAVE_MS_MAX = 60_000;
/** How long an action waits for its save. It is below SAFE_MS_MAX, so that a stopping gateway still runs its leave actions. */
const SAVE_WAIT_MS = 2_000;
/** A failed save is retried after this long. One that has not returned by then is reported. */
const SAVE_RETRY_MS = 5_000;
/** An action that is later than this, because the process stalled, is dropped. */
const ACTION_MS_MAX = 10_000;
/** How long a new rule waits for the latest values that other gateways have. */
const INPUTS_MS_MAX = 1_500;
/** How long the switches get to confirm their safe state. It allows for one retry. */
const SAFE_MS_MAX = 3_000;
/** How long saved rules wait for the KV store after a start, without and with a reachable peer. */
const START_WAIT_MS = { alone: 5_000, connected: 15_000 };
/** After this long without a successful read of the rules from the KV store, the gateway assumes that it may have missed a change. */
const CUT_OFF_MS = 8_000;
/**
 * Delay before reporting that the rules may be outdated, or that no gateway runs the automations. Both are briefly true during a normal
 * election, which should raise no alarm.
 */
const REPORT_MS = 60_000;
/** A crash is noticed within `noticeMs`. After `waitMs` more, the live state has the values that the crashed gateway had received. */
const REVIEW = { noticeMs: 15_000, waitMs: 30_000 };

export interface Saved extends Snapshot {
  wallMs: number;
  /** If it is unknown, safe states ignore schedules. */
  timeZone?: string;
  rules: Rule[];
  refusals?: Span[];
  /** The machine's boot id. */
  boot?: string;
  /** Set by a clean stop. */
  isStopped?: boolean;
  isTimeDoubted?: boolean;
}

interface Frame extends Snapshot, Beat {
  /** The sender ticks, and expects beats. */
  isAwake: boolean;
  isTimeDoubted: boolean;
  digest: number;
  refusals?: Span[];
  wallMs: number;
}

/** Sends commands once, or not at all: nothing may be queued. */
export interface Effects {
  outages: Outages;
  /** Connects or disconnects, and returns whether commands can be sent. */
  use(isNeeded: boolean): boolean;
  /** Resolves with the state that a GPIO output replied (null without a reply), and with undefined for other switches. */
  switch(target: Target, isOn: boolean, leaseMs?: number): Promise<boolean | null | 'absent' | undefined>;
  /** Rejects with UNREACHABLE only if no device can have received the action. A retry is sent only if one can now. */
  run(action: Action, output: Pick<Output, 'rule' | 'isEntered' | 'reasonFact'>, isRetry?: boolean): Promise<void>;
  /** The brokers that have not taken the list of switches. */
  faults?(): AutomationFault[];
}

export interface EngineOptions {
  gateway: string;
  timeZone: string;
  transport: Pick<Transport, 'send' | 'onFrame' | 'peers'>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  isTimeKnown: () => boolean;
  directory: Directory;
  effects: Effects;
  save: (saved: Saved) => Promise<void>;
  /** Called when the devices to watch may have changed. */
  onChange?: () => void;
  /** Called with the rules that are new, edited or have followed a rename, whose inputs have not been collected. */
  onNewRules?: (rules: Rule[]) => void;
  /** Called a while after this gateway has started or a peer has gone offline, with the wall times of the inputs that a crash may have lost. */
  onReview?: (lost: Span) => void;
  log: Logger;
}

/** Runs automations in one gateway. All gateways share inputs and state and save them; one of them acts. Idle and saved, it has no timer. */
export class Engine {
  /** By `keyOf`. */
  rules = new Map<string, Rule>();
  /** Whether the rules have been read, from the KV store or the disk. */
  isLoaded = false;
  /** Set from a save that fails or hangs until one succeeds. */
  saveFault: AutomationFault | undefined;
  /** Whether the clock may have stood still during a power cut. Schedules wait until `trustTime` is called, or a peer trusts it. */
  isTimeDoubted = false;
  readonly table: Table;
  readonly election: Election;
  readonly #options: EngineOptions;
  #actor: Actor | undefined;
  #timer: (Timer & { dueMs: number }) | undefined;
  /** Undefined while idle. */
  #tickedMs: number | undefined;
  /** The time that the machine has slept, which its monotonic clock omits. */
  #sleptMs = 0;
  readonly #startedMs: number;
  /** When the rules were last read from the KV store. */
  #confirmedMs: number | undefined;
  #suspension: Obstacle | undefined;
  #addedMs = Number.NEGATIVE_INFINITY;
  /** When this gateway or a peer was last known to be running the automations. */
  #attendedMs = Number.NEGATIVE_INFINITY;
  #onlinePeers = 0;
  #review: { lost: Span; dueMs: number } | undefined;
  #isStopping = false;
  #actionsInFlight = 0;
  #savedMs = 0;
  #saving: Promise<void> = Promise.resolve();
  #isSaveQueued = false;
  #saveRetry: Timer | undefined;
  #unlisten: (() => void) | undefined;
  /** Limits the ticks that new inputs cause, since each evaluates every rule. */
  readonly #inputTicks = new TokenBucket(1_000 / TICK_MS.soon);
  #hasNewInputs = false;

  constructor(options: EngineOptions) {
    this.#options = options;
    this.table = new Table(new Inputs(options.directory, this));
    this.#startedMs = this.nowMs();
    this.election = new Election(options.gateway, this.#startedMs);
  }

  nowMs(): number {
    return this.#options.clock.monotonicMs() + this.#sleptMs;
  }

  now(): Now {
    const isTimeKnown = !this.isTimeDoubted && this.#options.isTimeKnown();
    return { nowMs: this.nowMs(), wallMs: this.#options.clock.wallMs(), isTimeKnown };
  }

  trustTime(): void {
    if (!this.isTimeDoubted) return;
    this.isTimeDoubted = false;
    void this.#save();
  }

  get isInUse(): boolean {
    const { outputs, overrides } = this.table;
    const isNew = ([key, { serial }]: [string, Override]): boolean => serial > (outputs.get(key)?.serial ?? 0);
    return (
      this.rules.size > 0 || [...outputs.values()].some(({ mode }) => mode !== 'idle') || [...overrides].some(isNew)
    );
  }

  /** Whether the rules have been read from the KV store since the start. */
  get hasReadRules(): boolean {
    return this.#confirmedMs !== undefined;
  }

  /** Whether this gateway has rules that may have been changed or removed without its knowledge. */
  get isUnconfirmed(): boolean {
    // Rules change only through a gateway, so a site's only gateway cannot have missed a change.
    if (this.#confirmedMs !== undefined && this.#peers().length === 0) return false;
    const { alone, connected } = START_WAIT_MS;
    const start = this.election.isActing || !this.#peers().some(({ isUp }) => isUp) ? alone : connected;
    return this.nowMs() >= (this.#confirmedMs === undefined ? this.#startedMs + start : this.#confirmedMs + REPORT_MS);
  }

  /** Why no automation can follow its condition at present; undefined if they can. */
  get obstacle(): Obstacle | undefined {
    const isUnattended = this.nowMs() - Math.max(this.#attendedMs, this.election.wokenMs) >= REPORT_MS;
    if (isUnattended) return 'noGateway';
    return this.election.isActing && !this.#isStopping ? this.#suspension : undefined;
  }

  get offlinePeers(): string[] {
    return this.#peers().flatMap(({ id, isUp }) => (isUp ? [] : id));
  }

  start(saved: Saved | undefined, isTimeDoubted = false): void {
    this.isTimeDoubted = isTimeDoubted;
    const { transport, clock, log } = this.#options;
    this.#unlisten = transport.onFrame(CHANNEL, (peer, bytes) => {
      try {
        this.#hear(peer, JSON.parse(bytes.toString()) as Frame);
      } catch (error) {
        log.warn({ peer, reason: messageOf(error) }, 'skipping an unreadable automation frame');
        // The frame may have started a tick, which cancels the timer.
        this.#wake();
      }
    });
    if (saved === undefined) return;
    this.#options.effects.outages.merge(saved.refusals ?? [], clock.wallMs());
    // Only the wall clock can measure the downtime. If it went back or stood still, the age of the inputs is unknown.
    const downMs = clock.wallMs() - saved.wallMs;
    const isKnown = downMs > -SILENCE_MS && !isTimeDoubted;
    // For the same reason, a manual `on` may be long over.
    const overrides =
      saved.overrides?.map((each) => (each.isOn && isTimeDoubted ? { ...each, untilMs: saved.nowMs } : each)) ?? [];
    this.table.merge(
      isKnown ? saved : { ...saved, overrides, samples: [] },
      this.nowMs() - (isKnown ? Math.max(0, downMs) : SAVE_MS_MAX),
    );
    this.#applyRules(saved.rules);
    this.#noteCrash(saved.wallMs);
  }

  /**
   * Puts the switches in their safe state until `resume` is called, except those for which `mayRunUnattended` is true. Only the gateway
   * elected to run the automations (the acting gateway) sends commands. Resolves when the switches have confirmed, or after SAFE_MS_MAX.
   */
  async suspend(cause: Obstacle): Promise<void> {
    this.#suspension = cause;
    // The acting gateway waits for its switches to confirm. Any other gateway waits until a peer is ready to act, since the acting peer may
    // be stopping too, and may need this node's broker to deliver its last commands.
    const isDone = (): boolean =>
      this.#actor ? this.#actor.unsettled.length === 0 : this.election.hasReadyPeer(this.nowMs());
    await this.#tickUntil(() => isDone() && this.#actionsInFlight === 0, SAFE_MS_MAX);
    for (const { device, output } of this.#actor?.unsettled ?? [])
      this.#options.log.warn({ device, output }, 'a switch has not confirmed its safe state; check it');
  }

  resume(): void {
    if (!this.#isStopping) this.#suspension = undefined;
    this.#wake();
  }

  /** Hands the switches to another gateway, or else sends their safe state. Call it while the broker still delivers. */
  async stop(): Promise<void> {
    // First waits for a heartbeat from each online peer. Just after startup, this gateway may not know yet that a peer runs the
    // automations.
    const hasHeard = (): boolean => this.#peers().every(({ id, isUp }) => !isUp || this.election.hasHeard(id));
    if (!hasHeard()) await this.#tickUntil(hasHeard, READY_MS);
    this.#isStopping = true;
    // Watches the heartbeats for READY_MS before relying on a peer. One that has died, or is stopping too, ceases to be ready in that time.
    const isLast = (): boolean => !this.election.hasReadyPeer(this.nowMs());
    await this.#tickUntil(isLast, READY_MS + TRANSIT_MS);
    if (isLast()) await this.suspend('shutdown');
    this.#unlisten?.();
    this.#unlisten = undefined;
    this.#saveRetry?.cancel();
    if (this.#tickedMs !== undefined || this.saveFault) void this.#save();
    this.#sleep();
    await this.#saving;
  }

  /** Call after each read of the KV store. Without `rules`, they have not changed. */
  setRules(rules?: readonly Rule[]): void {
    this.#confirmedMs = this.nowMs();
    if (rules !== undefined) this.#applyRules(rules);
  }

  #applyRules(rules: readonly Rule[]): void {
    const known = new Map([...this.rules.values()].map((rule) => [rule.id, rule]));
    this.rules = new Map(rules.map((rule) => [keyOf(rule), rule]));
    this.isLoaded = true;
    const { inputs } = this.table;
    const followed = rules.filter(
      ({ id, moved }) => moved && known.has(id) && !isDeepStrictEqual(moved, known.get(id)?.moved),
    );
    for (const { moved } of followed)
      for (const sample of inputs.all())
        if (sample.device === moved?.from) inputs.note({ ...sample, device: moved.to });
    const added = rules.filter(({ id, isPaused }) => !known.has(id) && !isPaused);
    if (added.length > 0) this.#addedMs = this.nowMs();
    // A reading may have arrived under a device's new name before the rule had it.
    if (added.length + followed.length > 0) this.#options.onNewRules?.([...added, ...followed]);
    if (known.size + rules.length > 0) void this.#save();
    this.#changed();
  }

  /** Resolves when the override is on this gateway's disk, or could not be written in time. */
  async override(override: Override): Promise<void> {
    this.#share({ nowMs: this.nowMs(), overrides: [override] });
    this.#changed();
    await waitAtMost(this.#options.clock, SAVE_WAIT_MS, this.#save());
  }

  /** With `isLive`, the rules are evaluated before it returns, so pass all samples of a batch together. */
  note(samples: Sample[], isLive = false): void {
    this.#share({ nowMs: this.nowMs(), samples });
    if (isLive) this.#evaluateNow();
    else this.#wake();
  }

  onStep({ cause, byMs }: ClockStep): void {
    if (cause === 'suspend') this.#sleptMs += byMs;
    // The saved wall time must be on the clock that the next start will see.
    if (this.#tickedMs !== undefined && Math.abs(byMs) > SILENCE_MS) void this.#save();
  }

  #share(snapshot: Snapshot): void {
    this.table.merge(snapshot, snapshot.nowMs);
    this.#send(snapshot);
  }

  #hear(peer: string, frame: Frame): void {
    const nowMs = this.nowMs();
    // A frame that waited, as during a stall, would make old inputs and timers look fresh. The digests repair what is dropped.
    const transitMs = this.#options.clock.wallMs() - frame.wallMs;
    const isLate = transitMs > SILENCE_MS;
    if (!isLate || frame.isActing) this.election.hear(peer, frame, nowMs, Math.max(0, transitMs));
    if (isLate) return;
    if (frame.isTimeDoubted === false && transitMs > -SILENCE_MS) this.trustTime();
    this.#options.effects.outages.merge(frame.refusals ?? [], this.#options.clock.wallMs());
    if (this.table.merge(frame, nowMs - Math.max(0, transitMs))) {
      void this.#save();
      this.#changed();
    } else if (frame.samples !== undefined) this.#evaluateNow();
    if (!frame.isAwake || frame.outputs !== undefined || frame.samples !== undefined) return;
    if (!frame.isReady || frame.digest !== this.table.digest) this.#send(this.table.snapshot(nowMs), [peer]);
    else if (this.#tickedMs === undefined) this.#send({ nowMs }, [peer]);
  }

  #send(snapshot: Snapshot, peers = this.#peers().map(({ id }) => id)): void {
    if (peers.length === 0) return;
    const { isReady, isActing } = this.election;
    const frame: Frame = {
      ...snapshot,
      isReady,
      isActing,
      isAwake: this.#tickedMs !== undefined,
      isTimeDoubted: this.isTimeDoubted,
      digest: this.table.digest,
      refusals: this.#options.effects.outages.refusals,
      wallMs: this.#options.clock.wallMs(),
    };
    const bytes = Buffer.from(JSON.stringify(frame));
    for (const peer of peers) this.#options.transport.send(peer, CHANNEL, bytes);
  }

  /** The gateways of this site. */
  #peers(): ReturnType<Transport['peers']> {
    return this.#options.transport.peers().filter(({ id }) => !id.includes('/'));
  }

  #changed(): void {
    this.#options.onChange?.();
    this.#wake();
  }

  #evaluateNow(): void {
    const isDue = this.election.isActing && this.#timer !== undefined && !this.#hasNewInputs;
    const waitMs = isDue ? this.#inputTicks.take(1, this.nowMs()) : TICK_MS.soon;
    this.#hasNewInputs = true;
    if (waitMs > 0) this.#wake(waitMs);
    else {
      this.#timer?.cancel();
      this.#tick();
    }
  }

  #wake(delayMs = TICK_MS.soon): void {
    const dueMs = this.nowMs() + delayMs;
    if (this.#unlisten === undefined || (this.#timer === undefined ? !this.isInUse : this.#timer.dueMs <= dueMs))
      return;
    this.#timer?.cancel();
    const timer = this.#options.clock.setTimer(delayMs, () => this.#tick());
    this.#timer = { dueMs, cancel: () => timer.cancel() };
  }

  #sleep(): void {
    const wasAwake = this.#tickedMs !== undefined;
    this.#timer?.cancel();
    [this.#timer, this.#tickedMs, this.#actor] = [undefined, undefined, undefined];
    this.election.reset(this.nowMs(), false);
    this.#options.effects.use(false);
    this.#options.onChange?.();
    if (wasAwake) this.#send({ nowMs: this.nowMs() });
  }

  async #tickUntil(isDone: () => boolean, maxMs: number): Promise<void> {
    const endMs = this.nowMs() + maxMs;
    while (this.#timer !== undefined) {
      this.#timer.cancel();
      this.#tick();
      if (isDone() || this.nowMs() >= endMs) return;
      await delay(this.#options.clock, 50);
    }
  }

  /**
   * Whether this gateway knows the rules well enough to act. With no rules loaded, it may act only if no output belongs to a rule, since it
   * would treat that rule as removed. With only the rules from its disk, it first waits a while for the KV store, unless it is stopping.
   */
  #hasRules(): boolean {
    if (this.#confirmedMs !== undefined) return true;
    if (!this.isLoaded) return [...this.table.outputs.values()].every(({ rule }) => rule === undefined);
    return this.#isStopping || this.isUnconfirmed;
  }

  #tick(): void {
    const { effects, timeZone, log } = this.#options;
    const { election, table } = this;
    const nowMs = this.nowMs();
    const hasStalled = nowMs - (this.#tickedMs ?? nowMs) >= SILENCE_MS;
    if (hasStalled || this.#tickedMs === undefined) election.reset(nowMs, hasStalled);
    [this.#timer, this.#tickedMs, this.#hasNewInputs] = [undefined, nowMs, false];
    const canAct = effects.use(true) && this.#hasRules();
    // The safe states of a stop are only for lack of a successor. If one appears, as when a partition heals, it takes over at once.
    const isRelieved = this.#suspension === 'shutdown' && election.hasReadyPeer(nowMs);
    if (this.#isStopping) election.retire(canAct && !isRelieved, nowMs);
    else election.update(canAct, this.#peers(), nowMs);
    // Suspends before acting, so that a gateway that takes over while it is stopping does not send `on` ahead of the safe state.
    if (this.#isStopping && !election.hasReadyPeer(nowMs)) this.#suspension = 'shutdown';
    const isAwaitingInputs = nowMs - this.#addedMs < INPUTS_MS_MAX && this.#peers().length > 0;
    const isCutOff = nowMs - (this.#confirmedMs ?? Number.NEGATIVE_INFINITY) >= CUT_OFF_MS;
    this.#actor = election.isActing ? (this.#actor ?? new Actor(table, timeZone)) : undefined;
    this.#actor?.setTimeZone(timeZone);
    try {
      if (this.#actor !== undefined)
        this.#act(
          this.#actor.round(this.rules, this.now(), {
            isCutOff,
            isAwaitingInputs,
            hasActionsInFlight: this.#actionsInFlight > 0,
            suspension: this.#suspension,
          }),
        );
    } catch (error) {
      log.error({ reason: messageOf(error) }, 'automations failed; retrying');
    }
    this.#send({ nowMs });
    const saveMs = Math.min(SAVE_MS_MAX, ...[...this.rules.values()].map(({ staleMs }) => staleMs / 4));
    if (nowMs - this.#savedMs >= saveMs) void this.#save();
    if (election.actor(nowMs) !== undefined) this.#attendedMs = nowMs;
    const isStarting = election.actor(nowMs) === undefined && nowMs - election.wokenMs < SILENCE_MS;
    if (this.isInUse) this.#wake(isStarting ? 100 : TICK_MS.regular);
    else this.#sleep();
    this.#reviewIfDue(nowMs);
  }

  #noteCrash(sinceMs: number): void {
    const lost: Span = [Math.min(sinceMs, this.#review?.lost[0] ?? sinceMs), this.#options.clock.wallMs()];
    this.#review = { lost, dueMs: this.nowMs() + REVIEW.waitMs };
  }

  #reviewIfDue(nowMs: number): void {
    const online = this.#peers().filter(({ isUp }) => isUp).length;
    if (online < this.#onlinePeers) this.#noteCrash(this.#options.clock.wallMs() - REVIEW.noticeMs);
    this.#onlinePeers = online;
    if (this.#review === undefined || nowMs < this.#review.dueMs) return;
    this.#options.onReview?.(this.#review.lost);
    this.#review = undefined;
  }

  #act({ changed, commands, actions }: Round): void {
    const { effects, clock, log } = this.#options;
    const nowMs = this.nowMs();
    if (changed.length > 0) this.#send({ nowMs, outputs: withRecentFacts(changed) });
    for (const { target, isOn, messages, leaseMs } of commands) {
      const cause = { isEntered: isOn, reasonFact: { kind: 'note', text: '' } } as const;
      const published = messages?.map((message) => effects.run({ kind: 'publish', ...message }, cause));
      (published ? Promise.all(published).then(() => undefined) : effects.switch(target, isOn, leaseMs)).then(
        (value) => {
          if (value === undefined) return;
          const sample = { device: target.device, metric: target.output, atMs: this.nowMs() };
          this.note([value === 'absent' ? { ...sample, value: null, isAbsent: true } : { ...sample, value }]);
        },
        (error: unknown) => log.debug({ device: target.device, reason: messageOf(error) }, 'failed to switch'),
      );
    }
    if (changed.length + actions.length === 0) return;
    // Actions wait for the save, so that a crash does not repeat them. If the save fails or hangs they run anyway, since any action may be
    // the one that makes a machine safe. A crash before the next successful save can then repeat an action or omit its counterpart.
    const saved = changed.length === 0 ? Promise.resolve() : waitAtMost(clock, SAVE_WAIT_MS, this.#save());
    for (const { key, output, action, isRetry } of actions) {
      this.#actionsInFlight++;
      saved
        .then(() => {
          if (this.nowMs() - nowMs > ACTION_MS_MAX) throw new LatticeError('UNREACHABLE', 'it expired');
          return effects.run(routedAction(action, this.#options.directory), output, isRetry);
        })
        .then(
          () => isRetry && this.#noteOutcome(key, output, action),
          (error: unknown) => {
            const isWaiting = codeOf(error) === 'UNREACHABLE';
            if (!(isRetry && isWaiting)) this.#noteOutcome(key, output, action, { error: messageOf(error), isWaiting });
          },
        )
        .finally(() => this.#actionsInFlight--);
    }
  }

  /** Records that an action has failed, or that its retry has succeeded. `cause` is the output when the action was started. */
  #noteOutcome(key: string, cause: Output, action: Action, failure?: { error: string; isWaiting: boolean }): void {
    const output = this.table.outputs.get(key);
    if (output === undefined || this.#unlisten === undefined) return;
    const missed = output.missed?.filter((each) => !isDeepStrictEqual(each.action, action)) ?? [];
    if (failure && output.isEntered === cause.isEntered) missed.push({ action, ...failure });
    const fact: AutomationFault = failure
      ? { kind: 'actionFailed', action: action.kind, error: failure.error }
      : { kind: 'note', text: `the ${action.kind} action has run` };
    if (failure) this.#options.log.warn({ automation: output.rule?.name }, factText(fact));
    const noted = { ...output, missed: missed.length > 0 ? missed : undefined };
    const next = revised(logged(noted, failure ? 'fault' : 'recovered', fact, this.#options.clock.wallMs()));
    this.#share({ nowMs: this.nowMs(), outputs: [[key, next]] });
    void this.#save();
  }

  /** Queues a save of the latest state. Never rejects, since a failing disk must not stop the switching; see `saveFault`. */
  #save(): Promise<void> {
    if (this.#isSaveQueued || !this.isLoaded) return this.#saving;
    [this.#isSaveQueued, this.#savedMs] = [true, this.nowMs()];
    this.#saving = this.#saving.then(() => this.#write());
    return this.#saving;
  }

  async #write(): Promise<void> {
    const { save, clock, timeZone, effects, log } = this.#options;
    this.#isSaveQueued = false;
    this.#saveRetry?.cancel();
    const overdue = clock.setTimer(SAVE_RETRY_MS, () => {
      this.saveFault = { kind: 'unsaved' };
    });
    try {
      const [rules, { refusals }] = [[...this.rules.values()], effects.outages];
      await save({
        ...this.table.snapshot(this.nowMs()),
        wallMs: clock.wallMs(),
        timeZone,
        rules,
        refusals,
        isStopped: this.#unlisten === undefined,
        isTimeDoubted: this.isTimeDoubted,
      });
      this.saveFault = undefined;
    } catch (error) {
      const reason = messageOf(error);
      if (this.saveFault === undefined) log.warn({ reason }, 'failed to save the state of automations');
      this.saveFault = { kind: 'unsaved', error: reason };
      if (this.#unlisten !== undefined) this.#saveRetry = clock.setTimer(SAVE_RETRY_MS, () => void this.#save());
    } finally {
      overdue.cancel();
    }
  }
}
