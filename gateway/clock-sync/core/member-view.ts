import {
  type Estimate,
  type Exchange,
  LineTracker,
  stretchAt,
  type TrackerOptions,
} from '../../../core/device/clock-sync/mesh-time/index.ts';
import type { Report } from './messages.ts';
import type { SystemClock } from './system-clocks.ts';

export type ProbePath = 'udp' | 'tcp' | 'mqtt';

/** The master's estimate of a member's mesh clock. */
export interface MemberClock {
  shownMs: number;
  uncertaintyMs: number;
  kind: Report['kind'];
  epoch: string | undefined;
  isPinned: boolean;
}

/** The master's view of one member: its monotonic clock, measured by probes, and its mesh clock, as it reports it. */
export class MemberView {
  readonly name: string;
  readonly #tracker: LineTracker;
  #boot: string | undefined;
  #report: Report | undefined;
  path: ProbePath | undefined;
  /** Whether the member's clock was used in the last round's average and, if not, why. */
  verdict: MemberVerdict = 'unmeasured';
  /** How far the member's clock was behind mesh time in the last round in which it reported. */
  behindMs: number | undefined;

  constructor(name: string, tracker: TrackerOptions) {
    this.name = name;
    this.#tracker = new LineTracker(tracker);
  }

  addExchange(boot: string, path: ProbePath, exchange: Exchange): void {
    this.#live(boot);
    this.path = path;
    this.#tracker.addExchange(exchange);
  }

  addReport(report: Report): void {
    this.#live(report.boot);
    this.#report = report;
  }

  get boot(): string | undefined {
    return this.#boot;
  }

  get impossible(): number {
    return this.#tracker.impossible;
  }

  get contradictions(): number {
    return this.#tracker.contradictions;
  }

  /** The term of the master that the member follows; -1 if none. */
  followedTerm(): number {
    return this.#report?.followedTerm ?? -1;
  }

  /** The member's monotonic clock as a function of ours; undefined without a recent measurement. */
  estimate(nowMs: number, staleMs: number): Estimate | undefined {
    const estimate = this.#tracker.estimate(nowMs);
    return estimate !== undefined && estimate.sampledAtMs >= nowMs - staleMs ? estimate : undefined;
  }

  /** The member's mesh clock now, extrapolated from its report. Undefined without a report (from `round`, if given). */
  clock(estimate: Estimate, round?: number): MemberClock | undefined {
    const report = this.#report;
    if (report === undefined || (round !== undefined && report.round !== round)) return undefined;
    const shownMs = stretchAt(report.stretch, estimate.line.shownMs);
    const ownMs = report.uncertaintyMs ?? Number.POSITIVE_INFINITY;
    const { kind, epoch, isPinned } = report;
    return { shownMs, uncertaintyMs: ownMs + estimate.uncertaintyMs, kind, epoch, isPinned };
  }

  /** The member's system clock relative to meshMs, from a report no older than sinceRound. */
  systemClock(estimate: Estimate, meshMs: number, sinceRound: number): SystemClock | undefined {
    const report = this.#report;
    if (report === undefined || report.round < sinceRound) return undefined;
    const { aheadMs, isSuspect } = report.system;
    return { name: this.name, offsetMs: estimate.line.shownMs + aheadMs - meshMs, isSuspect };
  }

  /** The rate of mesh time relative to the member's monotonic clock, as it last reported it; undefined while it is unsynchronised. */
  knownRate(): number | undefined {
    return this.#report === undefined || this.#report.kind === 'none' ? undefined : this.#report.stretch.rate;
  }

  /** Resets the view when the member restarts: monotonic clocks of different boots are not comparable. */
  #live(boot: string): void {
    if (boot === this.#boot) return;
    this.#boot = boot;
    this.#report = undefined;
    this.#tracker.forget();
  }
}

/** unmeasured: no probe reply; silent: no report; joining: not synchronised yet; apart: rejected as an outlier. */
export type MemberVerdict = 'unmeasured' | 'silent' | 'joining' | 'accepted' | 'apart';
