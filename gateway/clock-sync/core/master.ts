import type { StepCause } from '../../../core/base/time/index.ts';
import {
  type Estimate,
  type Line,
  type LineTracker,
  PPM,
  type Quality,
  reanchored,
  type SlewedClock,
  shownAt,
} from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { ClockAverage } from '../../../core/protocol/status/clock-status.ts';
import { type ClockReading, faultTolerantAverage, medianOf } from './average.ts';
import { type MemberClock, MemberView } from './member-view.ts';
import type { Adjust } from './messages.ts';
import {
  type ClockNodeOptions,
  COLD_ROUNDS,
  JOIN_SLOTS,
  OUTVOTED_ROUNDS,
  PULL_PPM_MAX,
  RATE_KNOWN_PPM,
  RATE_SLOTS_MIN,
  RATE_UNKNOWN_PPM,
  RATE_WANDER_PPM_PER_S,
  REFERENCE_GAIN,
  REFERENCE_STALE_MS,
  SET_ROUNDS,
  SETTLED_ROUNDS,
  SLEWED_MS_MAX,
  STABLE_ROUNDS,
  STABLE_SHARE,
  STALE_ROUNDS,
  UNSETTLED_PPM,
} from './options.ts';
import type { OwnSystemClock } from './own-system-clock.ts';
import { SYSTEM_TOLERANCE_MS, type SystemClock, systemDoubt, votedOffsetMs } from './system-clocks.ts';

/*
 * The master role of Berkeley clock synchronisation (Gusella and Zatti 1989), run by the site's leader.
 *
 * Each round, the master probes the members' monotonic clocks and asks how their mesh clocks map onto them. Mesh time is a linear
 * function of the master's monotonic clock. It follows the external reference if there is one. Otherwise it runs at the median of
 * the members' rates and is pulled gently towards the fault-tolerant average of their clocks. Each member then receives that
 * function in terms of its own monotonic clock. This correction is absolute, not a delta, so it may safely be late, repeated or
 * lost.
 *
 * A new master continues the function that it followed as a member, so time does not jump. It adds its inherited uncertainty to
 * its corrections until all members follow it.
 */

export interface Correction {
  to: string;
  adjust: Adjust;
}

interface Measured {
  view: MemberView;
  estimate: Estimate;
  clock: MemberClock | undefined;
}

export interface Step {
  shownMs: number;
  uncertaintyMs: number;
  kind: 'relative' | 'absolute';
  cause: StepCause;
}

export interface MasterStart {
  term: number;
  members: readonly string[];
  isSettled: boolean;
  stepCount: number;
  isPinned: boolean;
  system: OwnSystemClock;
  /** Id of the origin of the mesh time that this gateway has followed so far, if any. */
  epoch: string | undefined;
}

export class Master {
  readonly term: number;
  readonly #options: ClockNodeOptions;
  readonly #own: SlewedClock;
  readonly #reference: LineTracker;
  readonly #system: OwnSystemClock;
  readonly #views = new Map<string, MemberView>();
  /** Mesh time as a function of our monotonic clock; undefined until the first round establishes it. */
  #time: Line | undefined;
  /** The quality of `#time` (whether it is tied to UTC, and its uncertainty) at monotonic time atMs. */
  #basis: { atMs: number; quality: Quality } | undefined;
  #isSettled: boolean;
  #settledRounds = 0;
  stepCount: number;
  #stepCause: StepCause | undefined;
  /** Whether an operator set the time. */
  isPinned: boolean;
  /** Why the members' system clocks did not confirm mesh time in the last round; undefined if they did. */
  doubt: Adjust['doubt'];
  #outvotedRounds = 0;
  #stableRounds = 0;
  /** Whether every measured member replied to a probe in the last round. The interval between rounds is lengthened only if so. */
  #isSampled = false;
  /** The length of the last round, as a multiple of `roundMs`. */
  #weight = 1;
  epoch: string | undefined;
  round = 0;
  #setInRound = Number.NEGATIVE_INFINITY;
  /** Undefined if the last round took no average. */
  lastAverage: ClockAverage | undefined;
  /** The number of rounds in which no majority of clocks agreed closely enough to be averaged. */
  disagreements = 0;

  constructor(options: ClockNodeOptions, own: SlewedClock, reference: LineTracker, start: MasterStart) {
    this.#options = options;
    this.#own = own;
    this.#reference = reference;
    this.term = start.term;
    this.#isSettled = start.isSettled;
    this.stepCount = start.stepCount;
    this.isPinned = start.isPinned;
    this.#system = start.system;
    this.epoch = start.epoch;
    this.setMembers(start.members);
  }

  get isSettled(): boolean {
    return this.#isSettled;
  }

  /** Whether the clocks have needed so little correction lately that fewer rounds suffice. */
  get isStable(): boolean {
    return this.#options.stableBackoff > 1 && this.#isSampled && this.#stableRounds >= STABLE_ROUNDS;
  }

  get views(): readonly MemberView[] {
    return [...this.#views.values()];
  }

  view(name: string): MemberView | undefined {
    return this.#views.get(name);
  }

  setMembers(names: readonly string[]): void {
    const { tracker, stableBackoff } = this.#options;
    // Lets the tracker keep fewer samples when rounds are further apart, so that it estimates clock drift over the same length of time.
    const slotsMin = tracker.slots / stableBackoff;
    for (const name of this.#views.keys()) if (!names.includes(name)) this.#views.delete(name);
    for (const name of names) {
      if (name !== this.#options.name && !this.#views.has(name)) {
        this.#views.set(name, new MemberView(name, { ...tracker, slotsMin }));
      }
    }
  }

  forgetClocks(): void {
    const names = [...this.#views.keys()];
    this.#views.clear();
    this.setMembers(names);
  }

  beginRound(): void {
    this.round += 1;
  }

  /** Computes mesh time, applies it to our own clock and returns the members' corrections. */
  endRound(nowMs: number): Correction[] {
    const measured = this.#measure(nowMs);
    this.lastAverage = undefined;
    const isFirst = this.#time === undefined;
    if (this.#time === undefined && !this.#begin(measured, nowMs)) return [];
    const { name, boot, roundMs, stableBackoff } = this.#options;
    this.#weight = Math.min(stableBackoff, Math.max(1, Math.floor((nowMs - (this.#time as Line).atMs) / roundMs)));
    this.epoch ??= `${name} ${boot} ${this.term}`;
    this.#time = reanchored(this.#time as Line, nowMs);
    const isJustSet = this.round <= this.#setInRound + SET_ROUNDS;
    const reference = isJustSet ? undefined : this.#freshReference(nowMs);
    // Follow a reference that is far from mesh time only while mesh time is being established. Later, `dueStep` steps to it.
    const isBeginning = this.#own.kind === 'none' && !this.isPinned;
    const isFollowed = reference !== undefined && (isBeginning || !this.#isFar(reference, this.#time.shownMs));
    if (isFollowed) this.#followReference(reference, isFirst);
    else if (!isFirst) this.#followMembers(measured, nowMs);
    this.#adoptOwn(nowMs);
    this.doubt = systemDoubt(this.#systemClocks(nowMs), this.#electorate(nowMs));
    this.#isSampled = measured.every(({ estimate }) => estimate.sampledAtMs > nowMs - roundMs);
    this.#stableRounds = this.#isStableRound(measured) ? this.#stableRounds + 1 : 0;
    return measured
      .filter(({ view, estimate }) => view.knownRate() !== undefined || this.#mayStepBy(estimate))
      .map((member) => this.#correction(member, nowMs));
  }

  /**
   * Whether a measurement will do for a clock's first step, whose error then takes 2 s per millisecond to slew away. A starting process
   * may be slow to handle its first probes, so one that could make a clock an outlier waits for better ones.
   */
  #mayStepBy({ uncertaintyMs, slots }: Estimate): boolean {
    return uncertaintyMs <= this.#options.gammaMs / 2 || slots >= JOIN_SLOTS;
  }

  /**
   * Whether this round counts towards the STABLE_ROUNDS after which rounds become less frequent. Never true with an external time
   * reference, so that such a site keeps full precision.
   */
  #isStableRound(measured: Measured[]): boolean {
    const { uncertaintyMsMax } = this.#options;
    const isClose = ({ view, estimate, clock }: Measured): boolean =>
      view.verdict === 'accepted' &&
      clock?.epoch === this.epoch &&
      estimate.slots > STABLE_ROUNDS &&
      estimate.uncertaintyMs < STABLE_SHARE * uncertaintyMsMax;
    const isUndisputed = this.#outvotedRounds === 0 && (this.isPinned || this.doubt === undefined);
    return this.#own.kind === 'relative' && isUndisputed && measured.filter(isClose).length === this.#views.size;
  }

  set({ shownMs, uncertaintyMs, kind, cause }: Step, nowMs: number): void {
    this.stepCount += 1;
    this.#stepCause = cause;
    // Start a new epoch (the id of a time origin), so that members that have not stepped yet are not compared with the new time.
    this.epoch = `${this.#options.name} ${this.#options.boot} ${this.term} ${this.stepCount}`;
    this.#outvotedRounds = 0;
    this.#stableRounds = 0;
    this.#setInRound = this.round;
    this.#time = { atMs: nowMs, shownMs, rate: this.#time?.rate ?? this.#own.target.rate };
    this.#basis = { atMs: nowMs, quality: { ...this.#quality(nowMs), kind, uncertaintyMs } };
    this.#own.step(this.#time, this.#quality(nowMs), nowMs);
  }

  /**
   * Returns the step needed to fix a wrong mesh time: machines without a real-time clock boot with an arbitrary time before the
   * network is up. A reference overrules the system clocks, and an operator overrules both. Call once per round.
   */
  dueStep(nowMs: number): Step | undefined {
    if (this.#time === undefined || this.isPinned) return undefined;
    const meshMs = shownAt(this.#time, nowMs);
    const reference = this.#freshReference(nowMs);
    if (reference !== undefined) {
      const { line, uncertaintyMs } = reference;
      if (!this.#isFar(reference, meshMs)) return undefined;
      return { shownMs: line.shownMs, uncertaintyMs, kind: 'absolute', cause: 'reference' };
    }
    // Holdover: keep a time that came from a reference while the reference is unreachable.
    if (this.#basis?.quality.kind !== 'relative') return undefined;
    const votedMs = votedOffsetMs(this.#systemClocks(nowMs), this.#electorate(nowMs)) ?? 0;
    this.#outvotedRounds = Math.abs(votedMs) > SYSTEM_TOLERANCE_MS ? this.#outvotedRounds + 1 : 0;
    if (this.#outvotedRounds < OUTVOTED_ROUNDS) return undefined;
    return { shownMs: meshMs + votedMs, uncertaintyMs: 0, kind: 'relative', cause: 'correction' };
  }

  /** UTC according to the external reference, if it has a recent sample. */
  referenceNow(nowMs: number): { ms: number; uncertaintyMs: number } | undefined {
    const estimate = this.#freshReference(nowMs);
    return estimate && { ms: estimate.line.shownMs, uncertaintyMs: estimate.uncertaintyMs };
  }

  /** Offsets from mesh time of our system clock and the recently reported ones. */
  #systemClocks(nowMs: number, meshMs = shownAt(this.#time as Line, nowMs)): SystemClock[] {
    const { name, roundMs } = this.#options;
    const own = { name, offsetMs: this.#system.at(nowMs) - meshMs, isSuspect: this.#system.isSuspect(nowMs) };
    const others = this.views.flatMap((view) => {
      const estimate = view.estimate(nowMs, STALE_ROUNDS * roundMs);
      return (estimate && view.systemClock(estimate, meshMs, this.round - OUTVOTED_ROUNDS)) ?? [];
    });
    return [own, ...others];
  }

  /**
   * The members whose system clocks vote on mesh time. Of two members, one votes alone while the other is offline, as no majority
   * can form.
   */
  #electorate(nowMs: number) {
    const { name, average, trusted, roundMs } = this.#options;
    const { views } = this;
    const isOffline = (view: MemberView): boolean => view.estimate(nowMs, STALE_ROUNDS * roundMs) === undefined;
    const isAlone = views.length === 1 && this.round > COLD_ROUNDS && views.every(isOffline);
    return { average, trusted, members: [name, ...(isAlone ? [] : views.map((view) => view.name))] };
  }

  #measure(nowMs: number): Measured[] {
    const measured: Measured[] = [];
    for (const view of this.#views.values()) {
      const estimate = view.estimate(nowMs, STALE_ROUNDS * this.#options.roundMs);
      view.verdict = 'unmeasured';
      if (estimate === undefined) continue;
      const clock = view.clock(estimate, this.round);
      view.verdict = clock === undefined ? 'silent' : clock.kind === 'none' ? 'joining' : 'accepted';
      measured.push({ view, estimate, clock });
    }
    return measured;
  }

  /** Establishes mesh time when this master has none yet. Returns false while waiting for more clocks. */
  #begin(measured: Measured[], nowMs: number): boolean {
    const own = this.#own.at(nowMs);
    const { rate } = this.#own.target;
    if (this.#own.kind !== 'none') {
      // This gateway was synchronised as a member: continue that mesh time, and inherit its uncertainty.
      const target = reanchored(this.#own.target, nowMs);
      const uncertaintyMs = this.#own.targetUncertaintyMs(nowMs);
      this.#time = target;
      this.#basis = { atMs: nowMs, quality: { ...this.#own.quality, uncertaintyMs } };
      return true;
    }
    // Accept reports from earlier rounds too, so that the time of an already running mesh is not missed.
    const clocks = measured
      .map(({ view, estimate }) => ({ view, estimate, clock: view.clock(estimate) }))
      .filter(({ clock }) => clock !== undefined);
    const isMajority = (clocks.length + 1) * 2 > this.#views.size + 1;
    if (!isMajority || (clocks.length < this.#views.size && this.round < COLD_ROUNDS)) return false;
    const running = this.#runningOf(clocks);
    if (!running.every(({ estimate }) => this.#mayStepBy(estimate))) return false;
    if (running.length > 0) this.isPinned = running.some(({ clock }) => clock?.isPinned);
    // Start from the wall clocks only if no member already has a mesh time.
    const readings = running.length > 0 ? clocksOf(running, own.ms) : this.#coldReadings(clocks, own.ms, nowMs);
    const offsetMs = this.#average(readings)?.offsetMs ?? middleOf(readings);
    this.#time = { atMs: nowMs, shownMs: own.ms + offsetMs, rate };
    this.epoch = running[0]?.clock?.epoch;
    const known = running.map(({ clock }) => clock?.uncertaintyMs ?? 0);
    const isAbsolute = running.length > 0 && running.every(({ clock }) => clock?.kind === 'absolute');
    const kind = isAbsolute ? ('absolute' as const) : ('relative' as const);
    this.#basis = { atMs: nowMs, quality: { ...this.#relativeQuality(), kind, uncertaintyMs: Math.max(0, ...known) } };
    return true;
  }

  /** The clocks that seed a new mesh time: operator-set clocks if they are at least half, otherwise all but the evidently wrong. */
  #coldReadings(clocks: Measured[], ownMs: number, nowMs: number): ClockReading[] {
    const own = { name: this.#options.name, offsetMs: 0 };
    const all = [...clocksOf(clocks, ownMs), own];
    const pinned = clocksOf(
      clocks.filter(({ clock }) => clock?.isPinned),
      ownMs,
    ).concat(this.isPinned ? [own] : []);
    this.isPinned = pinned.length * 2 >= all.length;
    if (this.isPinned) return pinned;
    const suspects = this.#systemClocks(nowMs, ownMs).filter(({ isSuspect }) => isSuspect);
    const credible = all.filter(({ name }) => !suspects.some((suspect) => suspect.name === name));
    return credible.length > 0 ? credible : all;
  }

  /** The largest group of already synchronised members whose mesh times have the same origin (epoch). */
  #runningOf(clocks: Measured[]): Measured[] {
    const byEpoch = Map.groupBy(
      clocks.filter(({ clock }) => clock !== undefined && clock.kind !== 'none'),
      ({ clock }) => clock?.epoch,
    );
    return [...byEpoch.values()].reduce((most, group) => (group.length > most.length ? group : most), []);
  }

  #followReference(reference: Estimate, isFirst: boolean): void {
    const time = this.#time as Line;
    this.isPinned = false;
    // No average applies now, and the offsets from the last one would stay in the status forever.
    this.lastAverage = undefined;
    for (const view of this.#views.values()) view.behindMs = undefined;
    const isOther = this.#basis?.quality.kind !== 'absolute';
    const aheadMs = reference.line.shownMs - time.shownMs;
    const shownMs = time.shownMs + (isFirst || isOther ? 1 : REFERENCE_GAIN) * aheadMs;
    this.#time = { atMs: time.atMs, shownMs, rate: reference.line.rate };
    const apartMs = Math.abs(reference.line.shownMs - shownMs);
    this.#basis = {
      atMs: time.atMs,
      quality: {
        kind: 'absolute',
        uncertaintyMs: reference.uncertaintyMs + apartMs,
        growthPpm: reference.rateUncertaintyPpm,
        wanderPpmPerS: RATE_WANDER_PPM_PER_S,
      },
    };
  }

  /** Without a reference, pulls mesh time towards the members' average and takes its rate from their rates. */
  #followMembers(measured: Measured[], nowMs: number): void {
    const time = this.#time as Line;
    const running = measured.filter(({ clock }) => clock?.epoch !== undefined && clock.epoch === this.epoch);
    const readings = clocksOf(running, time.shownMs);
    readings.push({ name: this.#options.name, offsetMs: this.#own.at(nowMs).ms - time.shownMs });
    const averaged = this.#average(readings);
    for (const { view, clock } of running) {
      if (clock === undefined) continue;
      view.behindMs = time.shownMs - clock.shownMs;
      if (averaged !== undefined && !averaged.accepted.includes(view.name)) view.verdict = 'apart';
    }
    // If no majority follows this master, the rest may follow another one, so return and let the uncertainty keep growing.
    if ((running.length + 1) * 2 <= this.#views.size + 1) return;
    // A time once synchronised to UTC stays in holdover and is not pulled by the average.
    if (this.#basis?.quality.kind !== 'relative') return;
    const { roundMs } = this.#options;
    const pullMs = PULL_PPM_MAX * PPM * roundMs * this.#weight;
    const offsetMs = Math.min(pullMs, Math.max(-pullMs, averaged?.offsetMs ?? 0));
    this.#time = { ...time, shownMs: time.shownMs + offsetMs, rate: this.#averageRate(measured, time.rate) };
    const isFollowedByAll = this.views.every((view) => view.followedTerm() === this.term);
    const uncertaintyMs = isFollowedByAll ? 0 : this.#basis.quality.uncertaintyMs;
    this.#basis = { atMs: nowMs, quality: { ...this.#relativeQuality(), uncertaintyMs } };
  }

  #averageRate(measured: Measured[], rate: number): number {
    const known = measured.filter(
      ({ view, estimate }) => view.verdict === 'accepted' && estimate.rateUncertaintyPpm <= RATE_KNOWN_PPM,
    );
    if ((known.length + 1) * 2 <= this.#views.size + 1) return rate;
    const wanted = medianOf([1, ...known.map(({ estimate }) => estimate.line.rate)]);
    if (!this.#isSettled) {
      this.#settledRounds += this.#weight;
      this.#isSettled = this.#settledRounds >= SETTLED_ROUNDS;
      return wanted;
    }
    const change = RATE_WANDER_PPM_PER_S * PPM * (this.#options.roundMs / 1_000) * this.#weight;
    return rate + Math.min(change, Math.max(-change, wanted - rate));
  }

  #average(readings: ClockReading[]) {
    const averaged = faultTolerantAverage(this.#options.average, readings, this.#options);
    if (averaged === undefined) this.disagreements += 1;
    const clocks = readings.map((clock) => ({ ...clock, isOutlier: averaged?.rejected.includes(clock.name) ?? false }));
    this.lastAverage = { round: this.round, clocks, ...(averaged && { averageMs: averaged.offsetMs }) };
    return averaged;
  }

  #adoptOwn(nowMs: number): void {
    const time = this.#time as Line;
    if (this.#own.kind === 'none') this.#own.step(time, this.#quality(nowMs), nowMs);
    else this.#own.follow(time, this.#quality(nowMs), nowMs);
  }

  #correction({ view, estimate, clock }: Measured, nowMs: number): Correction {
    const time = this.#time as Line;
    const quality = this.#quality(nowMs);
    const measuredRate = time.rate / estimate.line.rate;
    // Until the member's rate is measured well, prefer the rate that it learned from earlier masters.
    const isRateMeasured = estimate.rateUncertaintyPpm <= RATE_UNKNOWN_PPM || estimate.slots >= RATE_SLOTS_MIN;
    const rate = isRateMeasured ? measuredRate : (view.knownRate() ?? measuredRate);
    const target = { atMs: estimate.line.shownMs, shownMs: time.shownMs, rate };
    const growthPpm = estimate.rateUncertaintyPpm + Math.abs(rate - measuredRate) / PPM;
    const adjust: Adjust = {
      type: 'adjust',
      term: this.term,
      round: this.round,
      boot: view.boot as string,
      target,
      quality: {
        kind: quality.kind === 'absolute' ? 'absolute' : 'relative',
        uncertaintyMs: quality.uncertaintyMs + estimate.uncertaintyMs,
        growthPpm: quality.growthPpm + growthPpm,
        wanderPpmPerS: quality.wanderPpmPerS,
      },
      epoch: this.epoch as string,
      isSettled: this.#isSettled,
      stepCount: this.stepCount,
      stepCause: this.#stepCause,
      isPinned: this.isPinned,
      doubt: this.doubt,
      ...(clock === undefined ? {} : { correctionMs: time.shownMs - clock.shownMs }),
    };
    return { to: view.name, adjust };
  }

  #quality(nowMs: number): Quality {
    const { atMs, quality } = this.#basis ?? { atMs: nowMs, quality: this.#relativeQuality() };
    const ageMs = nowMs - atMs;
    const grownMs = ageMs * quality.growthPpm * PPM + (ageMs * ageMs * quality.wanderPpmPerS * PPM) / 2_000;
    return { ...quality, uncertaintyMs: quality.uncertaintyMs + grownMs };
  }

  #relativeQuality(): Quality {
    const growthPpm = this.#isSettled ? PULL_PPM_MAX : UNSETTLED_PPM;
    return { kind: 'relative', uncertaintyMs: 0, growthPpm, wanderPpmPerS: RATE_WANDER_PPM_PER_S };
  }

  /**
   * Whether mesh time must be stepped to the reference. The threshold adds `gammaMs`, the allowed spread between clocks, so that
   * every member is also far enough off to step.
   */
  #isFar({ line, uncertaintyMs }: Estimate, meshMs: number): boolean {
    return Math.abs(line.shownMs - meshMs) > SLEWED_MS_MAX + uncertaintyMs + this.#options.gammaMs;
  }

  #freshReference(nowMs: number): Estimate | undefined {
    const estimate = this.#reference.estimate(nowMs);
    return estimate !== undefined && nowMs - estimate.sampledAtMs <= REFERENCE_STALE_MS ? estimate : undefined;
  }
}

/**
 * The median offset. If it falls between two distant clocks, returns the earlier clock, since a time in the future expires stored
 * data.
 */
function middleOf(readings: readonly ClockReading[]): number {
  const offsets = readings.map(({ offsetMs }) => offsetMs).sort((a, b) => a - b);
  const lowerMs = offsets[(offsets.length - 1) >> 1] as number;
  const medianMs = medianOf(offsets);
  return medianMs - lowerMs > SYSTEM_TOLERANCE_MS ? lowerMs : medianMs;
}

function clocksOf(measured: Measured[], againstMs: number): ClockReading[] {
  return measured.flatMap(({ view, clock }) =>
    clock === undefined ? [] : [{ name: view.name, offsetMs: clock.shownMs - againstMs }],
  );
}
