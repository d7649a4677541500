import {
  type Clock,
  type ClockStep,
  DISAGREEMENT_MS,
  HOUR_MS,
  repeat,
  type Timer,
  type TimeTrust,
} from '../../core/base/time/index.ts';
import { type ClockEra, type FeedResult, nextEraTag } from '../../core/protocol/index.ts';

export interface ClockErasOptions {
  run: string;
  clock: Clock;
  trust: TimeTrust;
  /** Time since the machine booted. */
  uptimeMs: number;
  lastNtpSyncMs: () => Promise<number | undefined>;
  /** The journal position that separates the messages received so far from later ones. */
  nextPosition: () => number;
  /** Neither method throws or rejects. */
  file: { read(): ClockEra[]; write(eras: readonly ClockEra[]): Promise<void> };
}

const ERAS_MAX = 16;
const NTP_CHECK_MS = 10_000;
/** NTP clients poll at least every 35 minutes. */
const NTP_AGE_MS_MAX = HOUR_MS;
/** How long before the broker's start a device may have taken readings that it timestamps later, once it knows the time. */
const HEAD_START_MS_MAX = 600_000;

/** Records steps of the broker's clock, so that gateways can correct earlier receive times. */
export class ClockEras {
  /** Called when a clock era (the period between two clock steps) begins, ends or is corrected. */
  onChange: () => void = () => {};
  readonly #options: ClockErasOptions;
  readonly #timer: Timer;
  readonly #unsubscribe: () => void;
  #eras: ClockEra[];
  /** Whether NTP has confirmed the clock in this process run. */
  #isConfirmed = false;
  #saved: Promise<void> = Promise.resolve();

  constructor(options: ClockErasOptions) {
    const { clock, trust, file, uptimeMs } = options;
    this.#options = options;
    this.#eras = file.read().map((era) => ({ ...era, isOpen: false }));
    const fromMs = Math.floor(clock.wallMs());
    this.#begin({ fromMs, earliestMs: fromMs - Math.round(Math.min(uptimeMs, HEAD_START_MS_MAX)) });
    this.#unsubscribe = trust.onStep((step) => this.#stepped(step));
    this.#timer = repeat(clock, NTP_CHECK_MS, () => this.#closeIfConfirmed());
  }

  /**
   * Checks NTP at startup, before any message is forwarded. Until NTP confirms the clock, `confirmedMs` assumes that a power cut has left
   * the clock behind, which is wrong after an ordinary restart.
   */
  async start(): Promise<void> {
    if (this.#eras.some(({ isConfirmed }) => isConfirmed) && (await this.#hasNtp())) this.#isConfirmed = true;
  }

  get all(): readonly ClockEra[] {
    return this.#eras;
  }

  get tag(): number {
    return this.#current.tag;
  }

  /**
   * Attaches clock eras (periods between clock steps) once they are on disk: all to a state response, and to a batch those of the
   * current process run and of the runs that received its messages.
   */
  async addTo(result: FeedResult): Promise<FeedResult> {
    const eras = this.#eras;
    await this.#saved;
    if (result.type === 'state') return { ...result, eras };
    if (result.type !== 'batch') return result;
    const tags = new Set([eras.at(-1)?.tag]);
    const { eraTag, length } = result.messages;
    for (let at = 0; at < length; at++) if (eraTag[at] !== eraTag[at + 1] || at === length - 1) tags.add(eraTag[at]);
    const runs = eras.filter(({ tag }) => tags.has(tag)).map(({ run }) => run);
    return { ...result, eras: eras.filter(({ run }) => runs.includes(run)) };
  }

  /**
   * Converts a message's receive time by adding the clock steps that followed it in the same process run. A backward step makes some times
   * occur twice; `position`, the message's place in this broker's journal, says which is meant. The default is the later one.
   */
  afterSteps(wallMs: number, position?: number): number {
    const index = this.#indexOf(wallMs, position);
    if (index < 0) return wallMs;
    let steppedMs = wallMs;
    // An era without `stepMs` began with a restart instead of a clock step, so the sum ends there.
    for (let at = index + 1; this.#eras[at]?.stepMs !== undefined; at++) steppedMs += this.#eras[at]?.stepMs as number;
    return steppedMs;
  }

  /**
   * A message's corrected receive time, if NTP confirmed the clock of the earlier process run that received it, but has not confirmed this
   * run's clock; otherwise undefined. Do not subtract the result from the current time to get the message's age: after a power cut, a
   * machine without a real-time clock is behind by the length of the cut.
   */
  confirmedMs(wallMs: number, position?: number): number | undefined {
    const era = this.#isConfirmed ? undefined : this.#eras[this.#indexOf(wallMs, position)];
    return era?.isConfirmed ? wallMs + (era.offsetsMs.at(-1) ?? 0) : undefined;
  }

  stop(): Promise<void> {
    this.#timer.cancel();
    this.#unsubscribe();
    return this.#saved;
  }

  get #current(): ClockEra {
    return this.#eras.at(-1) as ClockEra;
  }

  /** The index of the era (period between clock steps) in which a message arrived; -1 if the message predates all stored eras. */
  #indexOf(wallMs: number, position: number | undefined): number {
    return this.#eras.findLastIndex(({ fromMs, fromPosition }, at) => {
      if (position !== undefined && fromPosition !== undefined) return position >= fromPosition;
      const next = this.#eras[at + 1];
      if (next === undefined) return wallMs >= fromMs && wallMs <= this.#options.clock.wallMs() + DISAGREEMENT_MS;
      return wallMs >= fromMs && (next.stepMs === undefined || wallMs <= next.fromMs - next.stepMs + 1);
    });
  }

  #stepped({ byMs, toMs, cause }: ClockStep): void {
    if (cause === 'suspend' || Math.abs(byMs) <= DISAGREEMENT_MS) return;
    const stepMs = Math.round(byMs);
    this.#eras = this.#eras.map((era) =>
      era.isOpen ? { ...era, offsetsMs: [...era.offsetsMs, (era.offsetsMs.at(-1) ?? 0) + stepMs] } : era,
    );
    this.#begin({ fromMs: Math.floor(toMs), earliestMs: this.#current.earliestMs + stepMs, stepMs });
  }

  #begin(times: Pick<ClockEra, 'fromMs' | 'earliestMs' | 'stepMs'>): void {
    const tag = nextEraTag(this.#eras.at(-1)?.tag ?? 0);
    const { run, nextPosition } = this.#options;
    this.#save([...this.#eras, { run, tag, ...times, fromPosition: nextPosition(), offsetsMs: [], isOpen: true }]);
  }

  /** Stops correcting past timestamps once NTP has confirmed the clock, because a later step can then only be wrong. */
  async #closeIfConfirmed(): Promise<void> {
    if (!this.#current.isOpen || !(await this.#hasNtp())) return;
    const agreesWithSystem = (this.#options.trust.doubt() ?? 'stepped') === 'stepped';
    if (!agreesWithSystem) return;
    this.#isConfirmed = true;
    this.#save(this.#eras.map((era) => (era.isOpen ? { ...era, isOpen: false, isConfirmed: true } : era)));
  }

  async #hasNtp(): Promise<boolean> {
    const syncMs = (await this.#options.lastNtpSyncMs()) ?? Number.NEGATIVE_INFINITY;
    const ageMs = this.#options.clock.wallMs() - syncMs;
    return ageMs > -DISAGREEMENT_MS && ageMs < NTP_AGE_MS_MAX;
  }

  #save(eras: ClockEra[]): void {
    const kept = eras.slice(-ERAS_MAX);
    this.#eras = kept;
    this.#saved = this.#saved.then(() => this.#options.file.write(kept));
    this.onChange();
  }
}
